import * as z from 'zod';
import { KIND_NAMES } from './address/pattern.ts';

export type DeepReadonly<T> = T extends object ? { readonly [Key in keyof T]: DeepReadonly<T[Key]> } : T;

/**
 * The type of the values that a schema describes. Whatever the admin API takes or answers is defined once, as a schema
 * beside the code that it is about. The route, the OpenAPI document, the commands and the web UI all use that definition.
 */
export type Infer<Schema extends z.ZodType> = DeepReadonly<z.output<Schema>>;

export const time = z.iso.datetime();
export const kind = z.enum(KIND_NAMES);
export const patterns = z.array(z.string()).describe('Such as "registry.terraform.io/hashicorp/aws ~> 5.0"');
