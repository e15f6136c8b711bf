const VARIABLES = `
variable "name" { type = string }
variable "anything" {}
variable "zones" { type = set(string) }
variable "peer" {
  type = object({
    id    = number
    open  = optional(bool)
    pair  = tuple([string, bool])
    inner = object({ tags = map(string), note = optional(string) })
  })
  nullable = false
}
variable "tags" { default = null }`;

/** A package whose directory `net` has a module with all that a page can show. */
export const FILES = {
  'README.md': 'Not of this module at all.',
  'outer.tf': 'variable "outer" {}',
  'net/README.md': '# Net\n\nCreates subnets in three zones.',
  'net/variables.tf': VARIABLES,
  'net/outputs.tf.json': JSON.stringify({ output: { id: { value: 'a', description: 'Of the net' } } }),
  'net/modules/2nd/main.tf': 'variable "size" { type = number }',
  'net/modules/broken/main.tf': '\nvariable "a" {',
  'net/modules/tofu/main.tofu': 'variable "only" {}',
  'net/modules/images/logo.png': '',
  'net/examples/simple/main.tf': 'module "net" { source = "../.." }',
};
