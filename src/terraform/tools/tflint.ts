/** tflint's configuration: `.tflint.hcl` or `.tflint.json`. */
import { isVersion } from '../../address/version.ts';
import { argumentsOf, type Body, blocksIn } from '../syntax/blocks.ts';
import type { ToolFile } from './entries.ts';
import { parseConstraints } from './version-files.ts';

/** The ruleset that is built into tflint. A `plugin` block with a `source` replaces it. */
const BUNDLED = 'terraform';

/** Reads the plugins that `tflint --init` installs, and `required_version`. It installs disabled plugins too. */
export function readTflintConfig(path: string, body: Body): ToolFile {
  const directory = argumentsOf(body['config'])['plugin_dir'];
  const pluginDirectory = typeof directory === 'string' ? directory : undefined;
  const found: ToolFile = { entries: [], problems: [], notes: [], pluginDirectory };

  const required = argumentsOf(body['tflint'])['required_version'];
  if (required !== undefined) {
    const version = `${required}`;
    found.entries.push({ name: 'tflint', version, constraints: parseConstraints(version), isRequirement: true });
  }

  for (const [{ source, version, enabled }, plugin = ''] of blocksIn(body['plugin'], 1)) {
    const report = (message: string) => found.problems.push({ file: path, message: `plugin "${plugin}": ${message}` });
    if (!source && !version) {
      if (plugin !== BUNDLED && enabled !== false)
        found.notes.push(`${path}: plugin "${plugin}" has no source, so it has to be installed by hand`);
    } else if (typeof source !== 'string' || !/^[\w.:-]+\/[\w.-]+\/[\w.-]+$/.test(source)) {
      report('write its source in quotes, like "github.com/OWNER/REPO"');
    } else if (typeof version !== 'string' || !isVersion(version)) {
      report('write its exact version in quotes and without a v, like "0.38.0"');
    } else {
      found.entries.push({ name: source, version, constraints: version, plugin });
    }
  }
  return found;
}
