import type { VNode } from 'preact';
import type { VersionRow } from '../inventory/browse.ts';
import type { ProviderDetails } from '../kinds/providers/details.ts';
import { useData, withQuery } from './api.ts';
import { Loading } from './components.tsx';
import { type Column, Table } from './table.tsx';

/** Shows the archives of a version of a provider or a CLI. */
export function Release({ address, version, stored }: VersionRow & { address: string }): VNode {
  const path = withQuery('release', { address, version });
  const { value, error } = useData<ProviderDetails>(path, { isLive: false });
  if (!value) return <Loading error={error} />;
  return <Archives {...value} stored={stored?.platforms ?? []} />;
}

function Archives({ archives, signer, stored }: ProviderDetails & { stored: readonly string[] }): VNode {
  const columns: Column<(typeof archives)[number]>[] = [
    {
      name: 'Platform',
      type: 'short',
      cell: ({ platform }) => (
        <>
          {platform} {stored.includes(platform) && <span class="tag good">stored</span>}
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
      <h2>Platforms</h2>
      {signer ? (
        <p class="note">
          Signed with the key <code>{signer.fingerprint}</code>, named “{signer.name}”.
        </p>
      ) : (
        <p class="notice warning">The mirror has not verified a signature of this release.</p>
      )}
      <Table columns={columns} items={archives} keyOf={({ platform }) => platform} />
    </>
  );
}
