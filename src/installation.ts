import { resolve } from 'node:path';

/** Holds the default settings and the publishers' keys. This file lies at the top of `src`, as its bundle does in `dist`. */
export const CONFIG_DIRECTORY = resolve(import.meta.dirname, '../config');
