import { isToolAddress, TOOL_HOST, Tool, ToolList } from '../../address/tool.ts';
import { LarderError } from '../../common/errors.ts';
import { connectionSteps } from '../../upstream/doctor/connection-steps.ts';
import type { Examination, Outcome, Step } from '../../upstream/doctor/examination.ts';
import { checkRateLimit } from '../../upstream/doctor/github-limits.ts';
import type { DoctorParts } from '../kind.ts';
import { Checksums, type Proof } from './checksums.ts';
import { GitHub } from './github.ts';
import { ToolAtGitHub } from './origin.ts';

/**
 * Checks GitHub, and the latest release of each tool that the settings or the targets name.
 * @throws INVALID_ADDRESS, NOT_ALLOWED for a target
 */
export function examineGitHub({ config, upstreamClient }: DoctorParts, targets: readonly string[]): Examination[] {
  const list = new ToolList(config.tools);
  const named = targets.filter(isToolAddress).map(Tool.parse);
  const unlisted = named.find((tool) => !list.includes(`${tool}`));
  if (unlisted)
    throw new LarderError('NOT_ALLOWED', `${unlisted} is not mirrored here`, { hint: 'see tools.releases' });
  if (list.patterns.length === 0) return [];

  const github = new GitHub(upstreamClient, config.tools);
  const steps: Step[] = connectionSteps(upstreamClient, github.api, new URL(github.apiUrl));
  if (!github.isLarder) steps.push(['rate limit', () => checkRateLimit(upstreamClient, github.api, github.credential)]);
  const tools = named.length > 0 ? named : list.listNamed();
  const checks = tools.map((tool): Step => [tool.path, () => checkTool(github, list, tool)]);
  const notChecked = `name a tool, as in larder doctor ${TOOL_HOST}/acme/deployer`;
  return [
    {
      subject: 'tools at GitHub',
      steps,
      targets: checks.length > 0 ? checks : [['releases', async () => ({ notChecked })]],
    },
  ];
}

/** Reads the checksums of the latest release, which also shows that the hosts with the files can be reached. */
async function checkTool(github: GitHub, list: ToolList, tool: Tool): Outcome {
  const origin = new ToolAtGitHub(github, tool, list.isPrivate(`${tool}`));
  const tag = await origin.findLatestTag();
  const version = tool.versionOf(tag);
  if (!version)
    return { warning: `its latest tag, ${JSON.stringify(tag.slice(0, 100))}, is no version and is not mirrored` };
  if (!list.includes(`${tool}`, version)) return { notChecked: `its latest version, ${version}, is not mirrored here` };
  const checks = list.checksOf(`${tool}`, version);
  const release = await origin.release(tag, checks);
  const checksums = await Checksums.read(`${tool} ${version}`, release, checks);
  const has = (proof: Proof): boolean =>
    release.files.some((file) => file.content === undefined && checksums.proofOf(file, undefined) === proof);
  if (has('signature')) return `the checksums of ${version} are signed with ${checksums.signer?.fingerprint}`;
  if (has('checksums')) return `${version} has checksums; no signature is checked without a key`;
  if (has('digest'))
    return { warning: `${version} has no checksums, so its files are compared only with GitHub's digests` };
  return { warning: `${version} has no checksums, so its files cannot be verified; their first bytes stay` };
}
