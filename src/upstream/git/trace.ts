/** Git shows response headers, such as `Location` and `Retry-After`, only in its trace of curl. */

/** The variables with which git writes that trace between its messages. */
export const TRACING = { GIT_TRACE_CURL: '1', GIT_TRACE_CURL_NO_DATA: '1' };

const TRACE_LINE = /^\d\d:\d\d:\d\d\.\d+ \S+ +(.*)/;

export interface TracedAnswer {
  /** The method of the request. */
  readonly method: string;
  readonly statusCode: number;
  readonly headers: Record<string, string>;
}

/** Takes git's standard error apart. The rest of the trace is dropped, because it may hold credentials. */
export function readTrace(stderr: string): { messages: string; answers: TracedAnswer[] } {
  const messages: string[] = [];
  const answers: TracedAnswer[] = [];
  let method = '';
  for (const line of stderr.split('\n')) {
    const [, traced] = TRACE_LINE.exec(line) ?? [];
    if (traced === undefined) {
      if (!/authorization: /i.test(line)) messages.push(line); // the trace may have begun in the middle of a line
      continue;
    }
    method = /^=> Send header: ([A-Z]+) \S+ HTTP\//.exec(traced)?.[1] ?? method;
    const [, status] = /^<= Recv header: HTTP\/\S+ (\d{3})/.exec(traced) ?? [];
    if (status) answers.push({ method, statusCode: Number(status), headers: {} });
    const [, name, value = ''] = /^<= Recv header: ([\w-]+):(.*)/.exec(traced) ?? [];
    const answer = answers.at(-1);
    if (name && answer) answer.headers[name.toLowerCase()] = value.trim();
  }
  // The response to CONNECT comes from the egress proxy, not from the host.
  return { messages: messages.join('\n'), answers: answers.filter((answer) => answer.method !== 'CONNECT') };
}
