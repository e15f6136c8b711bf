// For `node --import`: sends the process SIGKILL just before its write number KILL_AT_WRITE would appear.
import fs from 'node:fs/promises';
import { syncBuiltinESMExports } from 'node:module';

let left = Number(process.env.KILL_AT_WRITE);
for (const name of ['rename', 'link']) {
  const publish = fs[name];
  fs[name] = (...args) => {
    left -= 1;
    if (left === 0) process.kill(process.pid, 'SIGKILL');
    return publish(...args);
  };
}
syncBuiltinESMExports();
