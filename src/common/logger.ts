import winston from 'winston';
import type { Environment } from './environment.ts';
import { LarderError } from './errors.ts';
import { printable } from './text.ts';

export type Logger = winston.Logger;

/** Returns the field `ms` of a log line. @param startedAt by `performance.now()` */
export function millisecondsSince(startedAt: number): number {
  return Math.round(performance.now() - startedAt);
}

/** Logs to a stream, such as standard error: text on a terminal, JSON elsewhere. */
export function createLogger(
  { level, format }: { level: string; format: 'auto' | 'text' | 'json' },
  stream: Environment['log'],
): Logger {
  const asText = format === 'text' || (format === 'auto' && stream.isTTY);
  const errors = winston.format((info) => {
    const { error } = info;
    if (!(error instanceof Error)) return info;
    const hint = error instanceof LarderError && error.hint ? { hint: error.hint } : {};
    return Object.assign(info, hint, { error: error.cause ? `${error.message} (${error.cause})` : error.message });
  });
  const text = winston.format.printf(({ timestamp, level, message, ...fields }) => {
    const details = Object.entries(fields).map(([name, value]) => ` ${name}=${JSON.stringify(value)}`);
    return `${timestamp} ${level} ${message}${details.join('')}`;
  });
  const line = Symbol.for('message');
  const escaped = winston.format((info) => Object.assign(info, { [line]: printable(`${info[line]}`) }));
  return winston.createLogger({
    level,
    format: winston.format.combine(
      errors(),
      winston.format.timestamp(),
      asText ? text : winston.format.json(),
      escaped(),
    ),
    transports: [new winston.transports.Stream({ stream })],
  });
}
