/** How an archive is packed. */
export interface Format {
  /** The end of the archive's name. */
  readonly suffix: string;
  readonly mediaType: string;
}

export const ZIP: Format = { suffix: '.zip', mediaType: 'application/zip' };
/** OpenTofu publishes its CLI in this format too. */
const TAR_GZ: Format = { suffix: '.tar.gz', mediaType: 'application/gzip' };

/**
 * Names one archive among those of a version, by platform and format: `linux_amd64` for the zip, and `linux_amd64.tar.gz`.
 * Records in the store have it as a key, and the API and the commands call it a platform.
 */
export type Build = string;

/** Returns the format of a file by its name; undefined when it is no archive. */
export function findFormat(name: string): Format | undefined {
  if (name.endsWith(ZIP.suffix)) return ZIP;
  return name.endsWith(TAR_GZ.suffix) ? TAR_GZ : undefined;
}

export function buildOf(platform: string, format: Format): Build {
  return format === ZIP ? platform : platform + format.suffix;
}

export function formatOf(build: Build): Format {
  return build.endsWith(TAR_GZ.suffix) ? TAR_GZ : ZIP;
}

export function platformOf(build: Build): string {
  const format = formatOf(build);
  return format === ZIP ? build : build.slice(0, -format.suffix.length);
}
