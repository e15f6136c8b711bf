import { testCredentials } from '../support/credentials-table.ts';
import { startLarder } from '../support/larder.ts';
import { startRedis } from '../support/redis.ts';
import { temporaryDirectory, testWith } from '../support/resources.ts';

testCredentials(testWith('redis-server'), {
  start: startLarder,
  async startRedis() {
    const directory = temporaryDirectory();
    const { url } = await startRedis('--appendonly yes', `--dir ${directory}`);
    return { url, directory };
  },
});
