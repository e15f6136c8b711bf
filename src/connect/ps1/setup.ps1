& { # PowerShell reads up to the closing brace before it runs anything, so a download that breaks off does nothing.
<#
Connects OpenTofu, Terraform, git, Terragrunt and the version managers to a Larder mirror.

  irm https://MIRROR/setup.ps1 | iex
  & ([scriptblock]::Create((irm https://MIRROR/setup.ps1))) -Check

  -DryRun           say what would be written, and write nothing
  -Check            only check that the clients reach the mirror, and name what overrides the set-up
  -NoCheck          do not check
  -Undo             remove all that this script has written
  -Direct PREFIXES  let git reach these repositories itself, such as github.com/acme; case matters
  -Job DIRECTORY    write only into this directory, and set the variables only for this process
  -Install TOOLS    install CLIs and tools, such as tofu@1.12.6, tflint; the newest release without a version
  -Install .        install what the version files of this directory name, and the plugins in its .tflint.hcl

  LARDER_TOKEN      the token for the mirror
  LARDER_ID_TOKEN   the OIDC token of a CI job, which is exchanged for a token that lasts for the job

It throws when it fails, because exit would close the window in which iex runs it.
#>
[CmdletBinding(PositionalBinding = $false)]
param([switch]$DryRun, [switch]$Check, [switch]$NoCheck, [switch]$Undo, [string[]]$Direct = @(), [string]$Job = '', [string[]]$Install = @(), [string[]]$Providers = @())

# The user's session may have other options. These hold only within this block.
Set-StrictMode -Off
$PSDefaultParameterValues = @{}
$WhatIfPreference = $false
$ErrorActionPreference = 'Stop'
$PSNativeCommandUseErrorActionPreference = $false

. $PSScriptRoot/text.ps1

# The mirror fills these in. Lists have one item on each line.
$Url = '@URL@'
$NeedsToken = '@NEEDS_TOKEN@'
$TakesToken = '@TAKES_TOKEN@' # also where only the company's own modules need one
$HasLogin = '@HAS_LOGIN@'
$Authority = '@AUTHORITY@' # the certificate of the mirror's own CA, if it has one
$Registries = @(Split-Lines '@REGISTRIES@')
$TokenRegistries = @(Split-Lines '@TOKEN_REGISTRIES@') # those without a token of their own
$UnknownRegistries = @(Split-Lines '@UNKNOWN_REGISTRIES@') # those whose other services are not known
$MirrorHosts = @(Split-Lines '@MIRROR_HOSTS@') # the mirror's hostname, with its port and without
$MirrorAliases = @(Split-Lines '@MIRROR_ALIASES@') # other hostnames that DNS leads to the mirror
$HostBlocks = '@HOST_BLOCKS@'
$GitHosts = @(Split-Lines '@GIT_HOSTS@')
$GitRewrites = '@GIT_REWRITES@'
$GitSection = '@GIT_SECTION@' # the header of git's settings for the mirror
$MirrorVariables = @(Split-Lines '@VARIABLES@') # NAME=VALUE
$VersionFiles = @(Split-Lines '@VERSION_FILES@') # of two that name one tool, the first counts
$TflintFiles = @(Split-Lines '@TFLINT_FILES@')
$Caches = @(Split-Lines '@CACHES@') # directories that are not searched
$CheckNamespace = '@CHECK_NAMESPACE@'
$CheckMark = '@CHECK_MARK@'

. $PSScriptRoot/token.ps1
. $PSScriptRoot/files.ps1
. $PSScriptRoot/rollback.ps1
. $PSScriptRoot/changes.ps1
. $PSScriptRoot/secrets.ps1
. $PSScriptRoot/wanted.ps1
. $PSScriptRoot/install.ps1
. $PSScriptRoot/check.ps1

# The options, and what they ask for

if ($Providers) { throw 'setup.ps1 has no -Providers: only setup.sh links providers, on Linux and macOS. Leave it out, and init downloads them as usual.' }
if ($Undo -and ($Check -or $Job)) { throw '-Undo goes with neither -Check nor -Job' }
if ($Install -and ($Undo -or $Check)) { throw '-Install goes with neither -Check nor -Undo' }
$OnWindows = [Environment]::OSVersion.Platform -eq 'Win32NT'
$UsesBundle = $Authority -and -not $OnWindows -and -not $IsMacOS # elsewhere, SSL_CERT_FILE would replace the system's trust
$CliFolder = if ($OnWindows) { Join-Path $env:APPDATA 'terraform.d' } else { Join-Path $HOME '.terraform.d' }
$Directory = Join-Path $HOME '.larder-setup'
if ($Check -and $env:LARDER_SETUP) { $Directory = $env:LARDER_SETUP }
if ($Job) { $Directory = $ExecutionContext.SessionState.Path.GetUnresolvedProviderPathFromPSPath($Job) }
$Problems = New-Object 'Collections.Generic.List[string]'
$Causes = New-Object 'Collections.Generic.HashSet[string]'
$Token = ''
$Downloads = New-Object 'Collections.Generic.List[object]'

if ($Undo) { Undo-Changes; return }

$Direct = @($Direct | ForEach-Object { $_.TrimEnd('/') })
foreach ($prefix in $Direct) {
  if ($GitHosts -cnotcontains $prefix.Split('/')[0]) { throw "-Direct $prefix does not begin with a git host of this mirror, such as github.com/acme" }
}
$IsSameMirror = (Read-Text (Get-OwnPath url)).Trim() -ceq $Url
if ($IsSameMirror) { $Direct += Split-Lines (Read-Text (Get-OwnPath direct)) }
$Direct = @($Direct | Sort-Object -Unique -CaseSensitive)

$Scratch = Join-Path ([IO.Path]::GetTempPath()) "larder-$([Guid]::NewGuid())"
New-PrivateDirectory $Scratch
try {
  if ($Authority) { Write-Text (Join-Path $Scratch 'ca-bundle.pem') "$(Read-Text (Find-SystemBundle))`n$Authority`n" }
  $RevocationOption = @(Get-RevocationOption)
  if ($Check) {
    Test-Mirror
    if ((Test-Exists (Get-OwnPath url)) -and -not (Test-Exists (Get-OwnPath token))) { $GitHosts = @(Get-GitHostsWithoutToken) }
    Test-Setup
    return
  }

  $Token = Find-Token
  if ($Token -and -not $NoCheck) {
    Test-TerragruntBypasses -OnlyProblems
    if ($Problems.Count) { throw 'nothing was changed, because the token would leave the mirror. Mend this, or use -NoCheck.' }
  }
  if (-not $Token) { $GitHosts = @(Get-GitHostsWithoutToken) }
  if ($Install) { Find-Downloads }
  if ($Job) { Install-ForJob } else { Install-ForUser }
  foreach ($download in $Downloads) { Install-Download $download }
  foreach ($registry in $UnknownRegistries) {
    Write-Line "warning: the mirror could not ask $registry for its other services. If a cloud block uses it, run this again later."
  }
  # The CLIs need the token under the registry's name, and Terragrunt reads the same files.
  if ((Find-Program terragrunt) -and ($NeedsToken -or $Token) -and $TokenRegistries) {
    Write-Line 'warning: for a source tfr://REGISTRY/..., Terragrunt sends your token to that registry itself. Write tfr:///... instead; -Check in a repository finds such sources.'
  }
  if ((Find-Program mise) -and ($MirrorVariables -like 'MISE_AQUA_COSIGN=*')) {
    Write-Line 'note: mise no longer checks attestations and signatures by Sigstore for any tool, because the mirror has tools.miseVerifies: false. It still compares checksums.'
  }
  if ($DryRun) { return }
  if (-not $NoCheck) { Test-Setup }
  if ($Problems.Count) { throw 'not everything could be set up' }
  $Rollback.Clear()
  if (-not $Job) { Write-Line "To take it all back: & ([scriptblock]::Create((Get-Content -Raw $(Format-ForPowerShell (Get-OwnPath setup.ps1))))) -Undo" }
} finally {
  Restore-State
  Remove-Item -LiteralPath $Scratch -Recurse -Force
}
} @args
