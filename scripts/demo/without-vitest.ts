/** Replaces the little that the simulated registry takes from Vitest, so that it runs outside a test. */

export const provided: Record<string, unknown> = {};
export const inject = (name: string): unknown => provided[name];

/** No test is ever running, so the next two are never called. */
export const TestRunner = { getCurrentTest: (): undefined => undefined };
export const onTestFinished = undefined;
export const test = undefined;
