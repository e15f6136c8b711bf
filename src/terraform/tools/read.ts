import { kindOf } from '../file-kinds.ts';
import { type ConfigFile, problemOf } from '../input.ts';
import type { Parser } from '../syntax/parser.ts';
import type { ToolFile } from './entries.ts';
import { readMise } from './mise.ts';
import { readVersionFile } from './tfenv.ts';
import { readTflintConfig } from './tflint.ts';
import { withoutTflintSecrets } from './tflint-secrets.ts';
import { readToolVersions, withoutVersionSecrets } from './version-files.ts';

/** These files are read in the main thread. */
const MAX_LENGTH = 2 ** 18;

/**
 * Reads a file of one of the `TOOL_FILE_KINDS`. What cannot be read is a problem, and the rest counts. No problem quotes
 * a part of the file that may be secret.
 */
export async function readToolFile(file: ConfigFile, parser: Pick<Parser, 'parseFile'>): Promise<ToolFile> {
  try {
    if (file.error !== undefined) throw new Error(file.error);
    if (file.text.length > MAX_LENGTH) throw new Error('the file is over the limit of 256 KiB');
    const plain = { ...file, text: file.text.replace(/^\uFEFF/, '') };
    switch (kindOf(file.path)) {
      case 'cliVersion':
      case 'toolVersion':
        return readVersionFile(withoutVersionSecrets(plain));
      case 'toolVersions':
        return readToolVersions(withoutVersionSecrets(plain));
      case 'mise':
        return readMise(plain);
      case 'tflint':
        if (!file.path.endsWith('.json') && /^[^\n]*\r[^\r\n]/.test(plain.text))
          throw new Error('its lines end with CR alone, which tflint cannot read; save it with LF or CRLF');
        return readTflintConfig(file.path, (await parser.parseFile(withoutTflintSecrets(plain))).body);
      default:
        throw new Error('it is no version file and no configuration of tflint');
    }
  } catch (error) {
    return { entries: [], problems: [problemOf(file.path, error)], notes: [] };
  }
}
