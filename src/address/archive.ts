import { isPlatform, Provider } from './address.ts';
import { Cli } from './cli.ts';
import { type Build, buildOf, findFormat, formatOf, platformOf } from './format.ts';
import { isVersion, newestOf, type Version } from './version.ts';

/** What is released as a signed SHA256SUMS and an archive for each platform. The API calls both a provider. */
export type Program = Provider | Cli;

export interface Archive {
  readonly program: Program;
  readonly version: Version;
  readonly build: Build;
}

/** Reads `HOSTNAME/NAMESPACE/TYPE`. @throws INVALID_ADDRESS */
export function parseProgram(address: string): Program {
  const [hostname = '', namespace = '', ...type] = address.split('/');
  return identifyProgram(Provider.parse(hostname, namespace, type.join('/')));
}

/** Returns the CLI for what was read as a provider but has the address of a CLI. */
export function identifyProgram(program: Program): Program {
  return Cli.at(`${program}`) ?? program;
}

/** Returns the newest version that satisfies all constraints, as a client would choose it. @throws INVALID_ADDRESS */
export function newestVersion(
  program: Program,
  versions: readonly Version[],
  constraints: readonly string[],
): Version | undefined {
  return program instanceof Cli ? program.newestOf(versions, constraints) : newestOf(versions, constraints);
}

/** Returns the name of an archive in the mirror. Clients use the same name in a filesystem mirror. */
export function archiveName({ program, version, build }: Archive): string {
  return `${program.archivePrefix}${version}_${platformOf(build)}${formatOf(build).suffix}`;
}

/** The inverse of `archiveName`; undefined when `name` is no archive of the program. */
export function parseArchiveName(program: Program, name: string): Archive | undefined {
  const { archivePrefix } = program;
  const format = name.startsWith(archivePrefix) ? findFormat(name) : undefined;
  if (!format) return undefined;
  const rest = name.slice(archivePrefix.length, -format.suffix.length);
  const end = rest.indexOf('_'); // a version has no underscore
  const [version, platform] = [rest.slice(0, end), rest.slice(end + 1)];
  return isPlatform(platform) && isVersion(version)
    ? { program, version, build: buildOf(platform, format) }
    : undefined;
}
