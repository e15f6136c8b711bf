# A set-up that fails restores what it has changed, which may be the files of an earlier set-up.

$Rollback = New-Object 'Collections.Generic.List[object]' # the last change first
$SavedVariables = [Environment]::GetEnvironmentVariables()

# Notes the state of a path, a variable or a certificate before its first change in this run.
function Save-State($kind, $path) {
  if ($Rollback | Where-Object { $_.Kind -eq $kind -and $_.Path -ceq $path }) { return }
  $before = $null
  if ($kind -eq 'variable') {
    $before = Get-UserVariable $path
  } elseif ([IO.File]::Exists($path)) {
    $before = Join-Path $Scratch "saved-$($Rollback.Count)"
    [IO.File]::Copy($path, $before)
  }
  $Rollback.Insert(0, @{ Kind = $kind; Path = "$path"; Before = $before })
}

function Restore-Step($kind, $path, $before) {
  if ($kind -eq 'variable') { Set-UserVariable $path $before }
  elseif ($kind -eq 'authority') { $null = Invoke-Program certutil '-user', '-delstore', 'Root', $path }
  elseif ($kind -eq 'directory') { if (Test-Exists $path) { [IO.Directory]::Delete($path) } }
  elseif ($before) { [IO.File]::Copy($before, $path, $true) }
  else { [IO.File]::Delete($path) }
}

# Restores the saved states, and the variables of this process.
function Restore-State {
  if (-not $Rollback.Count) { return }
  $unrestored = @(foreach ($step in $Rollback) { try { Restore-Step $step.Kind $step.Path $step.Before } catch { $step.Path } })
  foreach ($name in @([Environment]::GetEnvironmentVariables().Keys)) {
    if (-not $SavedVariables.Contains($name)) { [Environment]::SetEnvironmentVariable($name, [NullString]::Value) }
    elseif ([Environment]::GetEnvironmentVariable($name) -cne $SavedVariables[$name]) { [Environment]::SetEnvironmentVariable($name, $SavedVariables[$name]) }
  }
  if ($unrestored) { Write-Line "The set-up has failed, and has taken back its changes, except: $($unrestored -join ', ')" }
  else { Write-Line 'The set-up has failed, and has taken back all its changes.' }
}
