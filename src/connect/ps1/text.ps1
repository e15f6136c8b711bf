# Messages, quoting, files and programs

# Names of files and the output of clients stay text: no control characters, and no commands for a CI system's log.
function Write-Line($text) { Write-Host ($text -replace '[\x00-\x08\x0b-\x1f\x7f]' -replace '(?m)^\s*:(?=:)|#(?=#\w*\[)', '$& ') }
function Add-Problem($text) { Write-Line "problem: $text"; $Problems.Add($text) }
# Reports only the first problem of each cause.
function Add-ProblemOf($cause, $text) { if ($Causes.Add($cause)) { Add-Problem $text } }
function Split-Lines($text) { "$text" -split '\r?\n' | Where-Object { $_ } }
function Format-Indented($text) { (Split-Lines $text | Select-Object -Last 12 | ForEach-Object { "    $_" }) -join "`n" }

function Format-ForGit($text) { '"' + ($text -replace '[\\"]', '\$&') + '"' }
function Format-ForHcl($text) { (Format-ForGit $text).Replace('$', '\u0024') }
function Format-ForPowerShell($text) { "'" + [Management.Automation.Language.CodeGeneration]::EscapeSingleQuotedStringContent($text) + "'" }

function Get-OwnPath($name) { Join-Path $Directory $name }
function Test-Exists($path) { $path -and (Test-Path -LiteralPath $path) }
function Read-Text($path) { if (Test-Exists $path) { [IO.File]::ReadAllText($path) } else { '' } }
# Set-Content of Windows PowerShell would add a byte order mark, which the clients do not read.
function Write-Text($path, $text) { [IO.File]::WriteAllText($path, $text) }

function Find-Program($name) { (Get-Command $name -CommandType Application -ErrorAction SilentlyContinue | Select-Object -First 1).Source }

# Returns all that a program prints, and sets $LASTEXITCODE.
function Invoke-Program($name, $arguments) {
  $ErrorActionPreference = 'Continue' # Windows PowerShell takes a line on stderr for an error
  $program = Find-Program $name
  if (-not $program) { throw "$name is not installed" }
  (& $program @arguments 2>&1 | ForEach-Object { "$_" }) -join "`n"
}

# Lets only its owner read a file or a directory.
function Protect-Path($path, [switch]$IsDirectory) {
  if ($OnWindows) {
    $rights = if ($IsDirectory) { '(OI)(CI)F' } else { 'F' }
    $output = Invoke-Program icacls $path, '/inheritance:r', '/grant:r', "*$([Security.Principal.WindowsIdentity]::GetCurrent().User.Value):$rights"
  } else {
    $output = Invoke-Program chmod 'go=', $path
  }
  if ($LASTEXITCODE) { throw "cannot make $path private: $output" }
}

function New-PrivateDirectory($path) {
  if (Test-Exists $path) { return }
  $null = [IO.Directory]::CreateDirectory($path)
  Protect-Path $path -IsDirectory
}
