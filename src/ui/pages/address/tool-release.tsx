import type { VNode } from 'preact';
import type { Connection } from '../../../connect/snippets.ts';
import type { ToolDetails } from '../../../kinds/tools/details.ts';
import { useData, withQuery } from '../../api.ts';
import { bytes, Links, Loading, Snippet } from '../../components/components.tsx';
import { type Column, Table } from '../../components/table.tsx';
import { toolLinks } from '../../links.ts';

type File = ToolDetails['files'][number];

const PROOFS: Record<File['verifiedBy'], { text: string; tone: string }> = {
  signature: { text: 'signed checksums', tone: 'good' },
  checksums: { text: 'checksums', tone: 'good' },
  digest: { text: 'GitHub’s digest only', tone: 'warning' },
  none: { text: 'not verified', tone: 'bad' },
};

const COLUMNS: Column<File>[] = [
  {
    name: 'File',
    cell: ({ name, isStored, sha256, refusal }) => (
      <>
        {name} {isStored && <span class="tag good">cached</span>}
        {sha256 && <code class="hash">{sha256}</code>}
        {refusal && <p class="bad">Refused: {refusal}</p>}
      </>
    ),
  },
  { name: 'Platform', type: 'short', cell: ({ platform }) => platform },
  { name: 'Size', type: 'number', cell: (file) => bytes(file.bytes) },
  {
    name: 'Verified by',
    type: 'short',
    cell: ({ verifiedBy }) => <span class={`tag ${PROOFS[verifiedBy].tone}`}>{PROOFS[verifiedBy].text}</span>,
  },
];

interface ToolReleaseProps {
  readonly connection: Connection;
  readonly address: string;
  readonly version: string;
}

/** Shows how to download a version of a tool, and what vouches for each of its files. */
export function ToolRelease({ connection, address, version }: ToolReleaseProps): VNode {
  const { value, error } = useData<ToolDetails>(withQuery('release', { address, version }), { isLive: false });
  if (!value) return <Loading error={error} />;
  const { tag, signer, files, example, isPrivate } = value;
  const login = connection.needsToken || isPrivate ? '-u "token:$TOKEN" ' : '';
  return (
    <>
      <Links links={toolLinks(address, tag)} />
      {example && (
        <Snippet
          name="command"
          text={`curl -fLO ${login}${connection.url}/tools/${address}/releases/download/${tag}/${example}\n`}
        />
      )}
      <h2>Files</h2>
      {signer ? (
        <p class="note">
          The checksums are signed with the key <code>{signer.fingerprint}</code>, named “{signer.name}”.
        </p>
      ) : (
        <p class="notice warning">Larder has no signing key for this tool, so it has not verified a signature.</p>
      )}
      <Table columns={COLUMNS} items={files} keyOf={({ name }) => name} />
    </>
  );
}
