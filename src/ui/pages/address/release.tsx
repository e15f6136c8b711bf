import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import type { VersionRow } from '../../../inventory/version-rows.ts';
import type { ProviderDetails } from '../../../kinds/providers/details.ts';
import { useData, withQuery } from '../../api.ts';
import { Choice, Loading } from '../../components/components.tsx';
import { type Column, Table } from '../../components/table.tsx';

/** Shows the archives of a version of a provider or a CLI. Each registry may have other archives and another key. */
export function Release({ version, registries = [] }: Pick<VersionRow, 'version' | 'registries'>): VNode {
  const offering = registries.filter(({ withheld }) => !withheld);
  const hostnames = offering.map(({ address }) => address.split('/')[0] ?? '');
  const [chosen, choose] = useState(hostnames[0] ?? '');
  const { address = '', stored } = offering[hostnames.indexOf(chosen)] ?? offering[0] ?? {};
  return (
    <>
      <div class="title">
        <h2>Platforms</h2>
        {hostnames.length > 1 && (
          <Choice name="Registry" options={hostnames.toSorted()} value={chosen} onChange={choose} />
        )}
      </div>
      <Archives key={address} address={address} version={version} stored={stored?.platforms ?? []} />
    </>
  );
}

function Archives({ stored, ...release }: { address: string; version: string; stored: readonly string[] }): VNode {
  const { value, error } = useData<ProviderDetails>(withQuery('release', release), { isLive: false });
  if (!value) return <Loading error={error} />;
  const { archives, signer } = value;
  const columns: Column<(typeof archives)[number]>[] = [
    {
      name: 'Platform',
      type: 'short',
      cell: ({ platform }) => (
        <>
          {platform} {stored.includes(platform) && <span class="tag good">cached</span>}
        </>
      ),
    },
    {
      name: 'Hashes',
      cell: ({ hashes }) =>
        hashes.map((hash) => (
          <code key={hash} class="hash">
            {hash}
          </code>
        )),
    },
  ];
  return (
    <>
      {signer ? (
        <p class="note">
          Signed with the key <code>{signer.fingerprint}</code>, named “{signer.name}”.
        </p>
      ) : (
        <p class="notice warning">Larder has not verified a signature for this release.</p>
      )}
      <Table columns={columns} items={archives} keyOf={({ platform }) => platform} />
    </>
  );
}
