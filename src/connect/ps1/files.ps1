# What the clients read, and the text of each file

function Get-CliOverride { if ($env:TF_CLI_CONFIG_FILE) { $env:TF_CLI_CONFIG_FILE } else { $env:TERRAFORM_CONFIG } }

# Returns the files that tofu, terraform or terragrunt reads. Of two blocks for one host, the later one counts.
function Get-CliFiles($cli) {
  if (Get-CliOverride) { return Get-CliOverride | Where-Object { Test-Exists $_ } }
  $folder = $CliFolder
  $names = if ($cli -eq 'tofu') { 'tofu', 'terraform' } else { 'terraform' }
  $mains = @($names | ForEach-Object { if ($OnWindows) { Join-Path $env:APPDATA "$_.rc" } else { Join-Path $HOME ".${_}rc" } })
  if ($cli -eq 'tofu' -and -not $OnWindows -and $env:XDG_CONFIG_HOME) {
    $mains += "$env:XDG_CONFIG_HOME/opentofu/tofurc"
    if (-not (Test-Exists $folder)) { $folder = "$env:XDG_CONFIG_HOME/opentofu" }
  }
  $mains | Where-Object { Test-Exists $_ } | Select-Object -First 1
  if (-not (Test-Exists $folder)) { return }
  [string[]]$files = @([IO.Directory]::GetFiles($folder) | Where-Object { $_ -cmatch '\.tfrc(\.json)?$' })
  [Array]::Sort($files, [StringComparer]::Ordinal)
  $files
}

function ConvertTo-Hcl($value) {
  if ($value -is [array]) { return '[' + (@($value | ForEach-Object { ConvertTo-Hcl $_ }) -join ', ') + ']' }
  if ($value -isnot [Management.Automation.PSCustomObject]) { return ConvertTo-Json $value }
  "{`n" + (@($value.PSObject.Properties | ForEach-Object { "$(Format-ForHcl $_.Name) = $(ConvertTo-Hcl $_.Value)`n" }) -join '') + '}'
}

# Returns a configuration file in the syntax of HCL, whichever it has.
function Read-AsHcl($path) {
  $text = Read-Text $path
  if ($text -notmatch '^\s*\{') { return "$text`n" }
  $lines = foreach ($setting in ($text | ConvertFrom-Json).PSObject.Properties) {
    if ('credentials', 'credentials_helper', 'host', 'oci_credentials' -notcontains $setting.Name) {
      "$($setting.Name) = $(ConvertTo-Hcl $setting.Value)`n"
      continue
    }
    $setting.Value.PSObject.Properties | ForEach-Object { "$($setting.Name) $(Format-ForHcl $_.Name) $(ConvertTo-Hcl $_.Value)`n" }
  }
  $lines -join ''
}

function Read-WithoutComments($path) { (Read-AsHcl $path) -replace '(?m)^\s*(#|//).*' -replace '(?ms)^\s*/\*.*?\*/' }

# Returns the last file of a client that has a text, spaces aside.
function Find-CliFile($cli, $text) {
  Get-CliFiles $cli | Where-Object { ((Read-WithoutComments $_) -replace '[ \t]').Contains($text) } | Select-Object -Last 1
}

# Returns the CA bundle that programs trust without this set-up.
function Find-SystemBundle {
  $named = $env:SSL_CERT_FILE
  if ($named -eq (Get-OwnPath ca-bundle.pem)) { $named = (Read-Text (Get-OwnPath ca-source)).Trim() }
  $named, '/etc/ssl/certs/ca-certificates.crt', '/etc/pki/tls/certs/ca-bundle.crt', '/etc/ssl/ca-bundle.pem', '/etc/ssl/cert.pem' |
    Where-Object { Test-Exists $_ } | Select-Object -First 1
}

function Get-CliConfiguration {
  $blocks = foreach ($name in $TokenRegistries + $MirrorHosts) {
    if ($Token) { "credentials $(Format-ForHcl $name) {`n  token = $(Format-ForHcl $Token)`n}`n" }
  }
  "# Written by setup.ps1 of Larder, which replaces this file when it runs again.`n$HostBlocks$($blocks -join '')"
}

function Get-GitConfiguration {
  if (-not $GitHosts) { return '' }
  # The longest prefix counts, and the first of equal ones.
  $lines = @(foreach ($prefix in $Direct) {
    $name, $path = "$prefix/" -split '/', 2
    "https://$name/$path", "ssh://git@$name/$path", "git@${name}:$path" |
      ForEach-Object { "[url $(Format-ForGit $_)]`n  insteadOf = $(Format-ForGit $_)" }
  })
  $lines += "$GitRewrites$GitSection"
  # The empty value drops the header of an earlier set-up, which git would send as well.
  if ($Token) { $lines += '  extraHeader =', "  extraHeader = $(Format-ForGit "Authorization: Bearer $Token")" }
  if ($Authority) { $lines += "  sslCAInfo = $(Format-ForGit (Get-OwnPath ca-bundle.pem))", '  schannelCheckRevoke = false' }
  $lines -join "`n"
}

# Returns the variables by name. None has the token.
function Get-Variables {
  $all = [ordered]@{ LARDER_SETUP = $Directory }
  foreach ($line in $MirrorVariables) { $name, $value = $line -split '=', 2; $all[$name] = $value }
  if ($UsesBundle) { $all.SSL_CERT_FILE = Get-OwnPath ca-bundle.pem }
  if ($Token) { $all.TFENV_NETRC_PATH = Get-OwnPath netrc }
  if ($Token -and $all.Contains('MISE_URL_REPLACEMENTS')) { $all.MISE_NETRC_FILE = Get-OwnPath netrc }
  if ($Job) { $all.TF_CLI_CONFIG_FILE = Get-OwnPath larder.tfrc }
  if (Test-Used tflint-plugins) { $all.TFLINT_PLUGIN_DIR = Get-OwnPath tflint-plugins }
  if ($Job -and $GitHosts) {
    $index = [int]$env:GIT_CONFIG_COUNT
    $all["GIT_CONFIG_KEY_$index"] = 'include.path'
    $all["GIT_CONFIG_VALUE_$index"] = Get-OwnPath gitconfig
    $all.GIT_CONFIG_COUNT = "$($index + 1)"
  }
  $all
}

# Returns a script that sets the variables.
function Get-VariablesScript($variables) {
  $variables.Keys | ForEach-Object { "`$env:$_ = $(Format-ForPowerShell $variables[$_])" }
  if (Test-Used bin) { "`$env:PATH = $(Format-ForPowerShell "$(Get-OwnPath bin)$([IO.Path]::PathSeparator)") + `$env:PATH" }
  if (-not $Token) { return }
  '# tenv takes a password from variables only.'
  'if (Get-Command tenv -ErrorAction SilentlyContinue) {'
  '  $env:TFENV_REMOTE_USER = $env:TOFUENV_REMOTE_USER = "token"'
  "  `$env:TFENV_REMOTE_PASSWORD = `$env:TOFUENV_REMOTE_PASSWORD = Get-Content -LiteralPath $(Format-ForPowerShell (Get-OwnPath token))"
  # tenv sends the password for Terragrunt to GitHub unless TG_REMOTE leads to the mirror.
  if ($variables.Contains('TG_REMOTE')) { '  $env:TG_REMOTE_USER = "token"; $env:TG_REMOTE_PASSWORD = $env:TFENV_REMOTE_PASSWORD' }
  '}'
}
