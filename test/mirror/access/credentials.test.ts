import { test } from 'vitest';
import { testCredentials } from '../../support/credentials-table.ts';
import { startInProcess } from '../../support/in-process.ts';

testCredentials(test, { start: startInProcess });
