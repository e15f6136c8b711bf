import type { SealStatus } from '../../policy/rules/seal.ts';
import { json, useData } from '../api.ts';
import { Action, Failure, Loading } from '../components/components.tsx';

export function Seal() {
  const { value, error, reload } = useData<SealStatus>('seal');
  if (!value) return <Loading error={error} />;
  const { sealed } = value;
  const change = () => json('PUT', 'seal', { sealed: !sealed }).then(reload);
  return (
    <>
      <h1>Seal</h1>
      <p class="lead">Seal the mirror for a change freeze, or in a network without internet access.</p>
      <Failure message={error} />
      <div class="panel title">
        <b>{sealed ? 'Sealed: no registry is asked.' : 'Not sealed: registries are asked.'}</b>
        <Action name={sealed ? 'Ask registries again' : 'Seal the mirror'} run={change} isMain />
      </div>
      <h2>While the mirror is sealed</h2>
      <ul>
        <li>Clients get what is stored, and lists of versions hold nothing else.</li>
        <li>
          What is not stored fails with an error that says so. Look for <a href="#/gaps">gaps</a> first.
        </li>
        <li>This holds for all replicas, and also after a restart.</li>
      </ul>
    </>
  );
}
