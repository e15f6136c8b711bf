import type { Command } from 'commander';
import { blockCommand } from './block.ts';
import { doctorCommand } from './doctor.ts';
import { exportCommand } from './export.ts';
import { gapsCommand } from './gaps.ts';
import { hashCommand } from './hash.ts';
import { importCommand } from './import.ts';
import { rotateLinksCommand } from './links.ts';
import { lockCommand } from './lock.ts';
import { pinCommand, unpinCommand } from './pins.ts';
import { sealCommand } from './seal.ts';
import { statusCommand } from './status.ts';
import { listCommand, purgeCommand, verifyCommand } from './store.ts';
import { createTokenCommand, revokeTokenCommand, tokensCommand } from './tokens.ts';
import { usageCommand } from './usage.ts';
import { warmCommand } from './warm.ts';

/** All commands but `serve`, in the order of the help. */
export const commands: readonly Command[] = [
  warmCommand,
  gapsCommand,
  lockCommand,
  hashCommand,
  sealCommand,
  exportCommand,
  importCommand,
  listCommand,
  usageCommand,
  blockCommand,
  pinCommand,
  unpinCommand,
  purgeCommand,
  verifyCommand,
  statusCommand,
  doctorCommand,
  tokensCommand,
  createTokenCommand,
  revokeTokenCommand,
  rotateLinksCommand,
];
