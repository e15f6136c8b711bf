# The check

$LocalProvidersHelp = "See $Url/#/manual/docs/clients?section=providers-that-you-keep-elsewhere"

# Ends the check when the mirror is down, because every client would fail for that one reason.
function Test-Mirror {
  $failure = try { (Invoke-Mirror "$Url/healthz").Status | Where-Object { $_ -ge 500 } | ForEach-Object { "status $_" } } catch { @(Split-Lines $_)[0] }
  $wayOut = if (Test-Exists (Get-OwnPath changes.jsonl)) { ', or disconnect this machine with -Undo' }
  if ($failure) { throw "the mirror at $Url does not answer ($failure). Start it$wayOut" }
}

# Reports a variable that lacks the value of the set-up. In a session that has not read the variables, all are one problem.
function Add-VariableProblem($cause, $text) {
  $command = ". $(Format-ForPowerShell (Get-OwnPath env.ps1))"
  if ($env:LARDER_SETUP -eq $Directory) { Add-ProblemOf $cause "$text Run this last: $command" }
  elseif (Test-Exists (Get-OwnPath env.ps1)) { Add-ProblemOf setup "$text This shell has not read the variables of the set-up. Run: $command" }
  else { Add-ProblemOf setup "$text Run the set-up, and open a new window after it." }
}

# Returns whether the variables whose names match a pattern are as the set-up has set them.
function Test-Variables($client, $pattern) {
  $changed = @(foreach ($line in $MirrorVariables -cmatch $pattern) {
    $name, $value = $line -split '=', 2
    if ([Environment]::GetEnvironmentVariable($name) -cne $value) { $name }
  }) -join ', '
  if ($changed) { Add-VariableProblem $client "$client may go past the mirror, because these variables are not as the set-up sets them: $changed." }
  -not $changed
}

function Get-Consequence { if ($NeedsToken -or $Token) { ', and sends it your token for the mirror' } }

function Find-HclFiles($folder) {
  foreach ($item in Get-ChildItem -LiteralPath $folder -ErrorAction SilentlyContinue) {
    if ($item.Name -match '^\.|^node_modules$' -or $item.LinkType) { continue }
    if ($item.PSIsContainer) { Find-HclFiles $item.FullName } elseif ($item.Name -match '\.hcl(\.json)?$') { $item }
  }
}

# Names what makes Terragrunt ask a registry itself. It then sends the token that the CLIs have for that registry.
function Test-TerragruntBypasses([switch]$OnlyProblems) {
  $file = 'network_mirror', 'filesystem_mirror' | ForEach-Object { Find-CliFile terragrunt $_ } | Select-Object -First 1
  $text = "with its provider cache and the provider_installation block in $file, Terragrunt asks the public registry for modules$(Get-Consequence). Remove that block, unless some of your providers need it. $LocalProvidersHelp"
  if ($file -and "$env:TG_PROVIDER_CACHE$env:TERRAGRUNT_PROVIDER_CACHE" -match '^[1t]') { Add-Problem "TG_PROVIDER_CACHE is set: $text" }
  elseif ($file -and -not $OnlyProblems -and (Find-Program terragrunt)) { Write-Line "warning: do not set TG_PROVIDER_CACHE: $text" }

  $here = (Get-Location -PSProvider FileSystem).ProviderPath
  if ($here -eq $HOME -or $here -eq [IO.Path]::GetPathRoot($here) -or $here -like "$env:SystemRoot\*") { return } # too large to search, and no project
  foreach ($line in Find-HclFiles $here | Select-String '^[^#]*"tfr://([^/"]+)/') {
    $name = $line.Matches[0].Groups[1].Value
    if ($Registries -notcontains $name -or $MirrorAliases -contains $name) { continue }
    Add-Problem "$($line.Path):$($line.LineNumber): for tfr://$name/, Terragrunt asks that registry itself$(Get-Consequence). Write tfr:/// instead."
  }
}

function Test-Terragrunt {
  if (-not (Find-Program terragrunt)) { return }
  $root = "https://$env:TG_TF_DEFAULT_REGISTRY_HOST/.well-known/terraform.json"
  if ($MirrorHosts + $MirrorAliases -notcontains $env:TG_TF_DEFAULT_REGISTRY_HOST) {
    Add-VariableProblem terragrunt "TG_TF_DEFAULT_REGISTRY_HOST is not the mirror, so for tfr:/// Terragrunt asks another registry$(Get-Consequence)."
  } elseif ($Url -match '://.*/' -and -not (Invoke-Mirror $root).Text.Contains("$Url/registry/")) {
    Write-Line "warning: tfr:/// sources fail until an operator leads $root to the mirror"
  }
  if ($env:TG_TF_REGISTRY_TOKEN) { Write-Line 'warning: Terragrunt sends TG_TF_REGISTRY_TOKEN to any registry that a source names' }
}

function Test-Tenv {
  if (-not (Find-Program tenv) -or -not (Test-Variables tenv '^(TFENV_|TOFUENV_|TG_(?!TF_))')) { return }
  $password = (Read-Text (Get-OwnPath token)).Trim()
  if ($password -and $env:TFENV_REMOTE_PASSWORD -cne $password) {
    Add-VariableProblem tenv 'tenv has no password for the mirror, because TFENV_REMOTE_PASSWORD is not the token of the set-up.'
  }
}

function Test-Mise {
  if (-not (Find-Program mise) -or -not ($MirrorVariables -like 'MISE_*') -or -not (Test-Variables mise '^MISE_')) { return }
  $file = Join-Path $(if ($env:XDG_CONFIG_HOME) { $env:XDG_CONFIG_HOME } else { Join-Path $HOME '.config' }) 'mise/config.toml'
  if ($env:MISE_GLOBAL_CONFIG_FILE) { $file = $env:MISE_GLOBAL_CONFIG_FILE }
  if ((Read-Text $file) -match '(?m)^[^#\n]*url_replacements') { Write-Line "warning: MISE_URL_REPLACEMENTS overrides the url_replacements in $file" }
  Test-Answer (Invoke-Client mise 'ls-remote', "github:$CheckNamespace/n1") 1 "mise's request for versions" '' ''
}

# Runs a client in the scratch directory, and returns its output. The shims of tenv and mise install nothing.
function Invoke-Client($name, $arguments) {
  $wanted = @{ TF_DATA_DIR = Join-Path $Scratch 'data'; CHECKPOINT_DISABLE = '1'; GIT_TERMINAL_PROMPT = '0'; TF_LOG = $null; TF_LOG_PATH = $null }
  $wanted += @{ TENV_AUTO_INSTALL = 'false'; MISE_NOT_FOUND_AUTO_INSTALL = 'false' }
  if ($arguments -contains 'version') { $wanted.TF_CLI_ARGS = $null }
  # Only for mise itself: a shim of mise finds its CLI in these directories.
  if ($name -eq 'mise') { foreach ($kind in 'CACHE', 'DATA', 'STATE') { $wanted["MISE_${kind}_DIR"] = Join-Path $Scratch "mise/$kind" } }
  $before = @{}
  foreach ($key in $wanted.Keys) { $before[$key] = [Environment]::GetEnvironmentVariable($key); Set-Item "env:$key" $wanted[$key] }
  Push-Location -LiteralPath $Scratch
  try { Invoke-Program $name $arguments } finally {
    Pop-Location
    foreach ($key in $before.Keys) { Set-Item "env:$key" $before[$key] }
  }
}

# Returns false, and says so, if a client cannot even print its version. A version manager's shim without a version is such a client.
function Test-Runs($name) {
  $output = try { $text = Invoke-Client $name @('version'); if (-not $LASTEXITCODE) { return $true }; $text } catch { "$_" }
  Write-Line "not checked: $name is on PATH, but does not run outside a project. It says:`n$(Format-Indented (Split-Lines $output | Select-Object -Last 3 | Out-String))"
  $false
}

# The mirror answers a request for $CheckNamespace/nNUMBER with a version that nobody else has: 1.MARK.NUMBER, or
# 0.MARK.NUMBER when it does not accept the token.
function Test-Answer($output, $number, $request, $registry, $hint) {
  $variable = 'TF_TOKEN_' + "$registry".Replace('-', '__').Replace('.', '_')
  if ($output -match "1\.$CheckMark\.$number(?!\d)") {
    $Confirmed.Add($request)
    Write-Line "ok: $request reached the mirror"
  } elseif ($output -notmatch "0\.$CheckMark\.$number(?!\d)") {
    Add-Unreached $output $request $hint
  } elseif ($registry -and $TokenRegistries -notcontains $registry) {
    Write-Line "warning: $request reached the mirror without a valid token. $registry needs its own: log in there."
  } elseif ([Environment]::GetEnvironmentVariable($variable)) {
    Add-ProblemOf $variable "$request reached the mirror without a valid token. $variable is set, and overrides all files."
  } else {
    $WithoutToken.Add($request)
  }
}

function Add-Unreached($output, $request, $hint) {
  $bundle = Get-OwnPath ca-bundle.pem
  if (-not $hint -and $UsesBundle -and $env:SSL_CERT_FILE -ne $bundle -and $output.Contains('certificate')) {
    Add-VariableProblem authority "$request did not reach the mirror, whose CA is not trusted: SSL_CERT_FILE does not name $bundle."
  } else {
    Add-ProblemOf "unreached $hint" "$request did not reach the mirror. $hint`n$(Format-Indented $output)"
  }
}

function Test-Cli($cli) {
  $isMisled = $false
  # A client whose files lead elsewhere is not run: it would send the token there.
  foreach ($registry in $Registries) {
    $file = Find-CliFile $cli "host$(Format-ForHcl $registry)"
    if ($file -and (Read-WithoutComments $file).Contains((Format-ForHcl "$Url/registry/$registry/v1/modules/"))) { continue }
    $isMisled = $true
    if (Get-CliOverride) {
      $variable = if ($env:TF_CLI_CONFIG_FILE) { 'TF_CLI_CONFIG_FILE' } else { 'TERRAFORM_CONFIG' }
      Add-ProblemOf override "$cli reads only $(Get-CliOverride), because $variable is set, and that file does not lead $registry to the mirror. Unset the variable, or use -Job."
    } elseif ($file) {
      Add-ProblemOf "$registry in $file" "for $cli, the host block in $file leads $registry elsewhere, with any token for that name. Remove the block."
    } else {
      Add-ProblemOf setup "$cli has no host block for $registry, and asks that registry itself. Run the set-up."
    }
  }
  if ($isMisled -or -not (Test-Runs $cli)) { return }
  $CheckedClis.Add($cli)

  $file = Find-CliFile $cli provider_installation
  $main = Join-Path $Scratch 'main.tf'
  $number = 0
  foreach ($registry in $Registries) {
    $number += 1
    $source = "$registry/$CheckNamespace/n$number"
    if ($registry.Contains('.')) { # the CLIs take no module from a hostname without a dot
      Write-Text $main "module `"n$number`" {`n  source = $(Format-ForHcl "$source/any")`n}`n"
      Test-Answer (Invoke-Client $cli 'init', '-no-color', '-input=false') $number "$cli's request for modules of $registry" $registry
    }
    Write-Text $main "terraform {`n  required_providers {`n    n$number = { source = $(Format-ForHcl $source) }`n  }`n}`n"
    $output = Invoke-Client $cli 'init', '-no-color', '-input=false'
    Test-Answer $output $number "$cli's request for providers of $registry" $registry $(if ($file) { "The provider_installation block in $file goes first. $LocalProvidersHelp" })
  }
  if ($output -match '(?s)problems with the CLI configuration.{0,400}') { Add-Problem "$cli ignores a part of its configuration:`n$(Format-Indented $Matches[0])" }
}

function Test-Git($name) {
  foreach ($spelling in "https://$name/", "ssh://git@$name/", "git@${name}:") {
    if ((Invoke-Client git 'ls-remote', '--get-url', "$spelling$CheckNamespace/n1") -ceq "$Url/git/$name/$CheckNamespace/n1") { continue }
    $cause = if (Test-Exists (Get-OwnPath gitconfig)) { "git $name" } else { 'setup' }
    Add-ProblemOf $cause "git does not lead $spelling to the mirror. If an insteadOf of yours goes first, remove it, or use -Direct $name. Otherwise run the set-up."
    return
  }
  $hint = if ($env:GIT_SSL_CAINFO) { 'GIT_SSL_CAINFO is set, and overrides the CA of the set-up.' }
  Test-Answer (Invoke-Client git 'ls-remote', "https://$name/$CheckNamespace/n1") 1 "git's request for $name" '' $hint
}

# This is no problem of the machine, and what the mirror has cached still works. A mirror of an earlier release responds with 404.
function Write-UnreachableRegistries {
  $bearer = if ($Check -and $IsSameMirror) { (Read-Text (Get-OwnPath token)).Trim() } else { $Token }
  $response = try { Invoke-Mirror "$Url/setup/unreachable" $bearer } catch { $null }
  if ($response.Status -ne 200) { return }
  foreach ($registry in Split-Lines $response.Text) {
    Write-Line "warning: the mirror cannot reach $registry, so init fails for whatever is not cached yet. The mirror's operator finds the cause with: larder doctor"
  }
}

function Test-Setup {
  $CheckedClis = New-Object 'Collections.Generic.List[string]'
  $Confirmed = New-Object 'Collections.Generic.List[string]'
  $WithoutToken = New-Object 'Collections.Generic.List[string]'
  Test-TerragruntBypasses
  Test-Terragrunt
  Test-Tenv
  Test-Installed
  $clis = @('tofu', 'terraform' | Where-Object { Find-Program $_ })
  $hadFolder = Test-Exists $CliFolder
  foreach ($cli in $clis) { Test-Cli $cli }
  # Terraform creates this directory, which would hide $XDG_CONFIG_HOME/opentofu from OpenTofu.
  if (-not $hadFolder) { Remove-EmptyDirectory $CliFolder }
  $hosts = @($GitHosts | Where-Object { $Direct -notcontains $_ })
  if ($hosts -and (Find-Program git) -and (Test-Runs git)) { foreach ($name in $hosts) { Test-Git $name } }
  Test-Mise
  Write-UnreachableRegistries

  # A person who has given the set-up no token has chosen to sign in afterwards.
  if ($WithoutToken.Count -and (-not $HasLogin -or $Token -or $Job -or $Check)) {
    $requests = Format-Indented ($WithoutToken -join "`n")
    $remedy = "Run the set-up with LARDER_TOKEN$(if ($HasLogin) { ", which you get at $Url/, or sign in with: tofu login REGISTRY" })."
    if (-not $Token -and -not $Check) { Add-Problem "the mirror serves nobody without a valid token. $remedy" }
    else { Add-Problem "these requests reached the mirror without a valid token. $remedy`n$requests" }
  }
  if ($Problems.Count -and $Rollback.Count) { Write-Line 'note: with -NoCheck, the set-up keeps its changes despite these problems' }
  if ($Problems.Count) { throw "the check has found problems: $($Problems.Count)" }
  if ($WithoutToken.Count) {
    Write-Line 'The clients reach the mirror, and still need a token. Run the line of each registry that you use, with either CLI:'
    foreach ($registry in $TokenRegistries) { Write-Line "  tofu login $registry" }
    Write-Line "Git, Terragrunt and the version managers cannot sign in. For them, create a token at $Url/ and run the line that it shows."
    return
  }
  $unchecked = "not checked: neither tofu nor terraform $(if ($clis) { 'runs' } else { 'is installed' })"
  if ($CheckedClis.Count) { Write-Line "The mirror at $Url has confirmed $($Confirmed.Count) requests." }
  elseif ($Check) { throw $unchecked }
  else { Write-Line $unchecked }
}
