# Changes. Each is recorded before it is made, so that -Undo also works after an interruption.

$Begin = '# Larder: added by setup.ps1, removed by setup.ps1 -Undo'
# In this encoding each byte is one character, so a file of the user's keeps its bytes.
$Bytes = [Text.Encoding]::GetEncoding('iso-8859-1')

function Get-Changes { Split-Lines (Read-Text (Get-OwnPath changes.jsonl)) | ForEach-Object { $_ | ConvertFrom-Json } }

function Add-Change($kind, $path, $before = $null) {
  if (-not $Job) { Save-State file (Get-OwnPath changes.jsonl) }
  Save-State $kind $path
  if ($Job -or (Get-Changes | Where-Object { $_.kind -eq $kind -and $_.path -ceq $path })) { return }
  $line = ConvertTo-Json -Compress ([ordered]@{ kind = $kind; path = "$path"; before = $before })
  [IO.File]::AppendAllText((Get-OwnPath changes.jsonl), "$line`n")
}

# Says what is about to be done. Returns false in a dry run.
function Confirm-Change($planned, $done) {
  Write-Line $(if ($DryRun) { "would $planned" } else { $done })
  -not $DryRun
}

# Writes a file of this script's own, so that only its owner can read it.
function Write-Own($path, $text) {
  Add-Change file $path
  if (-not (Test-Exists $path)) { Write-Text $path ''; Protect-Path $path }
  Write-Text $path "$text`n"
}

function Get-GitBlock {
  $block = "`n$Begin`n[include]`n`tpath = $(Format-ForGit (Get-OwnPath gitconfig))`n# Larder: end`n"
  $Bytes.GetString([Text.Encoding]::UTF8.GetBytes($block))
}

function Add-GitBlock {
  $file = Join-Path $(if ($env:HOME) { $env:HOME } else { $HOME }) '.gitconfig'
  $other = Join-Path $(if ($env:XDG_CONFIG_HOME) { $env:XDG_CONFIG_HOME } else { Join-Path $HOME '.config' }) 'git/config'
  if (-not (Test-Exists $file) -and (Test-Exists $other)) { $file = $other }
  if ($env:GIT_CONFIG_GLOBAL) { $file = $env:GIT_CONFIG_GLOBAL }
  $what = "to ${file}: an include of $(Get-OwnPath gitconfig)"
  if ((Read-Text $file).Contains($Begin) -or -not (Confirm-Change "add $what" "added $what")) { return }
  if (-not (Test-Exists $file)) { Add-Change created $file }
  Add-Change git $file
  [IO.File]::AppendAllText($file, (Get-GitBlock), $Bytes)
}

function Remove-GitBlock($file) {
  if (-not (Read-Text $file).Contains($Begin)) { return }
  $before, $after = $Bytes.GetString([IO.File]::ReadAllBytes($file)) -csplit [regex]::Escape((Get-GitBlock)), 2
  if ($null -eq $after) { Add-Problem "the lines after `"$Begin`" in $file were changed. Remove them yourself."; return }
  if (-not (Confirm-Change "remove the lines from $file" "removed the lines from $file")) { return }
  # The newline before the block may be all that separates two lines of the user's.
  if ($before -and $after -and $before[-1] -ne "`n") { $before += "`n" }
  [IO.File]::WriteAllBytes($file, $Bytes.GetBytes($before + $after))
}

# Writes the files in the script's own directory, and sets the variables for this process.
function Write-OwnFiles($variables) {
  if (-not (Test-Exists $Directory)) { Save-State directory $Directory }
  New-PrivateDirectory $Directory
  Write-Own (Get-OwnPath url) $Url
  Write-Own (Get-OwnPath direct) ($Direct -join "`n")
  Write-Own (Get-OwnPath gitconfig) (Get-GitConfiguration)
  $script = (Get-VariablesScript $variables) -join "`n"
  Write-Own (Get-OwnPath env.ps1) "$([char]0xFEFF)$script" # Windows PowerShell reads UTF-8 only after a byte order mark
  if ($Authority) {
    Write-Own (Get-OwnPath ca.pem) $Authority
    Write-Own (Get-OwnPath ca-source) (Find-SystemBundle)
    Write-Own (Get-OwnPath ca-bundle.pem) (Read-Text (Join-Path $Scratch 'ca-bundle.pem'))
  }
  if ($Token) {
    Write-Own (Get-OwnPath token) $Token
    # mise reads only one such file, so this one ends with the user's own. The first entry for a host counts.
    $usersOwn = if ($variables.Contains('MISE_NETRC_FILE')) { '_netrc', '.netrc' | ForEach-Object { Read-Text (Join-Path $HOME $_) } | Where-Object { $_ } }
    Write-Own (Get-OwnPath netrc) ((@("machine $($MirrorHosts[-1]) login token password $Token") + $usersOwn) -join "`n")
  } else {
    'token', 'netrc' | ForEach-Object { Save-State file (Get-OwnPath $_); [IO.File]::Delete((Get-OwnPath $_)) }
  }
  foreach ($name in $variables.Keys) { Add-Change variable $name (Get-UserVariable $name) }
  & ([scriptblock]::Create($script))
}

# Only Windows keeps variables for a user.
function Get-UserVariable($name) { [Environment]::GetEnvironmentVariable($name, $(if ($OnWindows) { 'User' } else { 'Process' })) }

function Set-UserVariable($name, $value) {
  if ($null -eq $value) { $value = [NullString]::Value }
  [Environment]::SetEnvironmentVariable($name, $value, 'Process')
  if ($OnWindows) { [Environment]::SetEnvironmentVariable($name, $value, 'User') }
}

function Add-Authority {
  $thumbprint = (New-Object Security.Cryptography.X509Certificates.X509Certificate2 (, [Text.Encoding]::ASCII.GetBytes($Authority))).Thumbprint
  if (Test-Path "Cert:\CurrentUser\Root\$thumbprint") { return }
  if (-not (Confirm-Change "trust the mirror's CA" "adding the mirror's CA to your trusted root authorities")) { return }
  Add-Change authority $thumbprint
  $output = Invoke-Program certutil '-user', '-addstore', 'Root', (Get-OwnPath ca.pem)
  if ($LASTEXITCODE) { Add-Problem "Windows did not take $(Get-OwnPath ca.pem):`n$(Format-Indented $output)" }
}

# Git cannot sign in. If it were led to a mirror that needs a token, every fetch from these hosts would fail.
function Get-GitHostsWithoutToken {
  if (-not $NeedsToken) { return $GitHosts }
  foreach ($name in $GitHosts) {
    Write-Line "warning: without a token, git goes on fetching from $name itself. Run the set-up with LARDER_TOKEN to change that."
  }
}

function Format-GitHost($name) {
  if ($Direct -ccontains $name) { return "git fetches from $name itself, not from the mirror." }
  $exceptions = @($Direct | Where-Object { $_.Split('/')[0] -ceq $name }) -join ', '
  if ($exceptions) { return "git now fetches $name from the mirror, except $exceptions (in exactly this upper and lower case)." }
  "git now fetches all of $name from the mirror. For repositories that it does not serve, use -Direct $name/OWNER."
}

function Install-ForUser {
  $file = Join-Path $CliFolder 'larder.tfrc'
  if ((Read-Text $file) -match '^(?!# Written by setup)(?s:.)') { throw "$file is your own, and would be replaced. Remove or rename it." }
  $copy = Invoke-Mirror "$Url/setup.ps1" # for -Undo and -Check while the mirror is away
  if ($copy.Status -ne 200) { throw "$Url/setup.ps1 answered $($copy.Reason)" }
  $variables = Get-Variables
  $what = "${Directory}: variables, git's settings$(if ($Authority) { ', the CA' })$(if ($Token) { ', the token' }), and a copy of this script"
  if (Confirm-Change "write $what" "wrote $what") {
    Write-OwnFiles $variables
    Write-Own (Get-OwnPath setup.ps1) $copy.Text
  }

  $other = "$env:XDG_CONFIG_HOME/opentofu"
  if (-not (Test-Exists $CliFolder) -and -not $OnWindows -and $env:XDG_CONFIG_HOME -and (Test-Exists $other)) {
    # Terraform and Terragrunt read only this directory, and once it exists, OpenTofu no longer reads the other one.
    $what = "$CliFolder to $other, so that both CLIs read one directory"
    if (Confirm-Change "link $what" "linked $what") { Add-Change link $CliFolder; $null = [IO.Directory]::CreateSymbolicLink($CliFolder, $other) }
  } elseif (-not (Test-Exists $CliFolder) -and -not $DryRun) {
    Add-Change directory $CliFolder
    New-PrivateDirectory $CliFolder
  }
  $what = "${file}: host blocks$(if ($Token) { ' and the token' })"
  if (Confirm-Change "write $what" "wrote $what") { Write-Own $file (Get-CliConfiguration) }

  if ($GitHosts) { Add-GitBlock }
  foreach ($name in $GitHosts) { Write-Line "note: $(Format-GitHost $name)" }
  if (-not $OnWindows) { Write-Line "note: for later sessions, add this to your profile: . $(Format-ForPowerShell (Get-OwnPath env.ps1))"; return }
  $what = "set these variables for your account: $($variables.Keys -join ', ')"
  if (Confirm-Change $what $what) { foreach ($name in $variables.Keys) { Set-UserVariable $name $variables[$name] } }
  if (Test-Used bin) { Write-Line "note: for later sessions, add $(Get-OwnPath bin) to your PATH" }
  if ($Authority) { Add-Authority }
}

# TF_CLI_CONFIG_FILE turns off all other files, so the file for a job begins with what they have.
function Install-ForJob {
  if ((Test-Exists $Directory) -and [IO.Directory]::GetFileSystemEntries($Directory) -and -not (Test-Exists (Get-OwnPath before.tfrc))) {
    throw "$Directory has other files. Give -Job a new directory."
  }
  $what = "the configuration and the variables into $Directory"
  if (-not (Confirm-Change "write $what" "wrote $what")) { return }
  $file = Get-OwnPath larder.tfrc
  $sources = @(Get-CliFiles terraform) + @(Get-CliFiles tofu) | Select-Object -Unique
  $earlier = @($sources | ForEach-Object { Read-AsHcl $(if ($_ -eq $file) { Get-OwnPath before.tfrc } else { $_ }) }) -join ''
  Write-OwnFiles (Get-Variables)
  Write-Own (Get-OwnPath before.tfrc) $earlier
  Write-Own $file "$earlier$(Get-CliConfiguration)"
}

function Remove-EmptyDirectory($path) {
  if ($DryRun -or -not (Test-Exists $path)) { return }
  if ([IO.Directory]::GetFileSystemEntries($path)) { Write-Line "kept $path, which has other files now" } else { [IO.Directory]::Delete($path) }
}

function Undo-Changes {
  $changes = @(Get-Changes)
  if (-not $changes) { Write-Line "There is nothing to undo: $Directory has no record of a set-up."; return }
  [Array]::Reverse($changes)
  foreach ($change in $changes) {
    $path = $change.path
    switch ($change.kind) {
      git { Remove-GitBlock $path }
      created { if (-not $DryRun -and (Test-Exists $path) -and -not (Read-Text $path)) { [IO.File]::Delete($path) } }
      file { if ((Test-Exists $path) -and (Confirm-Change "remove $path" "removed $path")) { [IO.File]::Delete($path) } }
      link { if (Confirm-Change "remove the link $path" "removed the link $path") { [IO.File]::Delete($path) } }
      directory { Remove-EmptyDirectory $path }
      variable { if (Confirm-Change "restore the variable $path" "restored the variable $path") { Set-UserVariable $path $change.before } }
      authority {
        if (-not (Confirm-Change "stop trusting the mirror's CA" "removing the trust in the mirror's CA")) { break }
        $output = Invoke-Program certutil '-user', '-delstore', 'Root', $path
        if ($LASTEXITCODE) { Add-Problem "Windows did not remove the certificate ${path}:`n$(Format-Indented $output)" }
      }
    }
  }
  if (-not $DryRun) { [IO.File]::Delete((Get-OwnPath changes.jsonl)) }
  Remove-EmptyDirectory $Directory
  if ($Problems.Count) { throw 'not everything could be taken back' }
}
