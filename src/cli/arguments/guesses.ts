/** Gives hints for commands that users often guess, where the parser's own suggestion would be missing or wrong. */

export const SETUP_LINE = 'curl -fsS URL/setup.sh | sh';

const GUESSES: readonly (readonly [RegExp, string])[] = [
  [/^(?:check|config|validate)(?: |$)/, 'To check a configuration file, run: larder serve --check --config FILE'],
  [/^(?:connect|setup|set-up)(?: |$)/, `To connect this machine to the mirror at URL, run: ${SETUP_LINE}`],
  [/^who(?: |$)/, 'To see who has downloaded a release, run: larder usage PATTERN'],
  [/^(?:tokens? (?:create|add|new)|create token)(?: |$)/, 'To create a token, run: larder create-token NAME'],
  [/^(?:tokens? (?:revoke|delete|rm)|revoke)(?: |$)/, 'To revoke a token, run: larder revoke-token NAME'],
  [/^jobs? wait /, 'To wait for a job, run: larder jobs ID --wait'],
  [/^jobs? (?:cancel|stop) /, 'To cancel a job, run: larder jobs ID --cancel'],
  [/^warm .*--(?:background|async|no-wait)(?: |$)/, 'To start the job and return, add --detach'],
];

/** Replaces the suggestion in an error of the parser, if the arguments are a known guess. */
export function answerGuess(error: string, args: readonly string[]): string {
  const hint = GUESSES.find(([guess]) => guess.test(args.join(' ')))?.[1];
  return hint ? `${error.split('\n')[0]}\n${hint}\n` : error;
}
