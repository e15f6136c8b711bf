import { writeFile } from 'node:fs/promises';
import type { Problem } from '../configuration/configuration.ts';
import { describeProblems, serverCommand } from './command.ts';
import { readConfigFile, withPlatforms } from './needs.ts';

export const lockCommand = withPlatforms(
  serverCommand<{ platform?: string[] }>(
    'lock [file]',
    'add the hashes of all platforms to a lock file, .terraform.lock.hcl by default',
    'larder lock --platform linux_amd64 --platform darwin_arm64',
    async (server, [path = '.terraform.lock.hcl'], { platform: platforms }) => {
      const file = await readConfigFile(path);
      const request = { files: [file], platforms };
      const answer = await server.json<{ text: string; problems: Problem[] }>('/admin/lock', 'POST', request);
      const { text, problems } = answer;
      if (text !== file.text) await writeFile(path, text);
      const summary = text === file.text ? `${path} was complete` : `${path} has been completed`;
      const isBad = problems.length > 0;
      return { value: { problems }, rows: isBad ? describeProblems(problems) : [[summary]], isBad };
    },
  ),
);
