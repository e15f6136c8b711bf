/** The cases for the filters of secrets: that of the commands, of setup.sh and of setup.ps1. */

export const plugin = 'plugin "aws" {\n version = "1.0.0"\n source = "github.com/a/b"\n';

/** A file's path, its text with the secret `hunter2`, and how many entries and problems the server finds in it. */
export const FILES_WITH_SECRETS = [
  ['mise.toml', '[env]\nTOKEN = "hunter2"\n[tools]\ntflint = "1"\n[tasks.a]\nrun = "echo hunter2"', 1, 0],
  ['mise.toml', '[tools]\na = { version = "1", postinstall = "hunter2", install_env = { A = "hunter2" } }', 1, 0],
  ['mise.toml', '[tools]\n"ubi:https://me:hunter2@a.test/b?key=hunter2" = "1"\n"ubi:a/b[c=hunter2]" = "1"', 2, 0],
  ['mise.toml', `[tools]\na = "{{ exec(command='login hunter2') }}"\nb = "path:/hunter2"`, 1, 0],
  ['mise.toml', '[env]\nTOKEN = hunter2', 0, 1],
  ['mise.toml', '[env]\nTOKEN = "hunter2"\nTOKEN = "hunter2"', 0, 1],
  ['.config/mise/config.toml', 'tools = "hunter2"', 0, 1],
  ['.tflint.hcl', `${plugin} secret_key = "hunter2" # hunter2\n key = <<EOT\nhunter2\nEOT\n}`, 1, 0],
  ['.tflint.hcl', `config { variables = ["a=\\"hunter2", "\${"hunter2"}"] }\n${plugin}}`, 1, 0],
  ['.tflint.hcl', `${plugin} secret_key = "hunter2\n}`, 0, 1],
  ['.tflint.hcl', `${plugin} secret_key = <<EOT\nhunter2\n}`, 0, 1],
  ['.tflint.json', '{"plugin": {"aws": {"version": "1.0.0", "source": "github.com/a/b", "key": "hunter2"}}}', 1, 0],
  ['.terraform-version', '# hunter2\n1.11.4 # hunter2', 1, 0],
  ['.tool-versions', '# hunter2\nubi:a/b[c=hunter2, d=hunter2] 1 path:/hunter2\nb {{ "hunter2" }}', 2, 0],
  ['.tool-versions', 'ubi:https://me:hunter2@a.test/b?key=hunter2 1.0.0', 1, 0],
  ['.tflint.json', '{"key": hunter2}', 0, 1],
  ['.tflint.json', '{"plugin": [{"//": "hunter2"}, {"a": {"hunter2": {"source": "hunter2"}}}]}', 0, 0],
  ['.tflint.hcl', `${plugin} key = hunter2\n auth "hunter2" { source = "hunter2" }\n}`, 1, 0],
  [
    '.tflint.hcl',
    `rule "hunter2" { version = "hunter2" }\n${plugin} tags = { hunter2 = 1, source = "hunter2" }\n}`,
    1,
    0,
  ],
  ['.tflint.hcl', `${plugin} # source =\n key = <<hunter2\nsource = "hunter2"\nhunter2\n}`, 1, 0],
  ['.tflint.hcl', `# hunter2\n${plugin}}`.replaceAll('\n', '\r'), 0, 1],
  ['.tflint.hcl', `# hunter2\n${plugin}}`.replaceAll('\n', '\r\n'), 1, 0],
  ['.tflint.hcl', 'plugin "a" { source = "me:hunter2@github.com/a/b" }', 0, 1],
] as const;
