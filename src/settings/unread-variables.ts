/** Finds variables such as `LARDER_ACCESS_ANONYMOUS`, which spell a setting but do not change it. */
import type { Tree } from '../terraform/syntax/yaml.ts';
import { SHORTCUTS } from './environment.ts';
import { ANY_ITEM, ANY_KEY, formatSetting, listNames, listSettings } from './shapes.ts';

const PREFIX = /^LARDER_/i;
/** The set-up scripts read `LARDER_PROVIDERS`. */
const READ_VARIABLES = [...Object.values(SHORTCUTS), 'LARDER_PROVIDERS'];
/** Kubernetes adds variables for each service, such as `LARDER_SERVICE_HOST` and `LARDER_PORT=tcp://10.0.0.7:443`. */
const OF_KUBERNETES = /^\w+_(?:SERVICE_(?:HOST|PORT)|PORT_\d+_|PORT=(?:tcp|udp|sctp):)/;

/** Returns a warning for each such variable, without its value. @param written the user's file, which may use any variable */
export function explainUnreadVariables(env: NodeJS.ProcessEnv, written: Tree): string[] {
  const file = JSON.stringify(written);
  return Object.entries(env).flatMap(([variable, value]) => {
    if (!value || !PREFIX.test(variable) || READ_VARIABLES.includes(variable)) return [];
    if (file.includes(`\${${variable}}`) || OF_KUBERNETES.test(`${variable}=${value}`)) return [];
    const fix = findFix(variable);
    return fix ? `${variable} is not used: ${fix}` : [];
  });
}

/** Says how to change the setting that a variable spells. Returns undefined if it spells none. */
function findFix(variable: string): string | undefined {
  const spelled = lettersOf(variable);
  const shortcut = Object.entries(SHORTCUTS).find((names) => names.map(lettersOf).includes(spelled));
  if (shortcut) return `the variable for ${shortcut[0]} is ${shortcut[1]}`;
  const sections = listNames([]).filter((name) => spelled.startsWith(lettersOf(name)));
  const settings = sections.flatMap((name) => [[name], ...listSettings([name])]);
  const setting = settings.find((path) => spellingsOf(path).test(spelled));
  return setting && `set ${formatSetting(setting)} in the configuration file, where a value can be \${${variable}}`;
}

function spellingsOf(path: readonly string[]): RegExp {
  const wildcards: Record<string, string> = { [ANY_KEY]: '.+', [ANY_ITEM]: '\\d*' };
  return new RegExp(`^${path.map((key) => wildcards[key] ?? lettersOf(key)).join('')}\\d*$`);
}

/** Gives `LARDER_PUBLIC_URL`, `LARDER__PUBLICURL` and `publicUrl` the same text. */
function lettersOf(name: string): string {
  return name.replace(PREFIX, '').replace(/[\W_]/g, '').toLowerCase();
}
