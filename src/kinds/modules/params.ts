import type { Response } from 'express';
import { Module } from '../../address/address.ts';
import type { MirroredModule } from './mirrored-module.ts';

export type ModuleParams = { hostname: string; namespace: string; name: string; system: string };

/** Opens a module for the client of a request. @throws a refusal of the policy */
export type OpenModule = (res: Response, module: Module) => Promise<MirroredModule>;

/** @throws INVALID_ADDRESS */
export function moduleIn({ hostname, namespace, name, system }: ModuleParams): Module {
  return Module.parse(hostname, namespace, name, system);
}
