# What -Install asks for. The mirror reads the files and chooses the versions; POST /setup/tools describes its answer.

# Returns the lines of what the mirror finds in a text.
function Request-Tools($origin, $format, $text) {
  $sent = Join-Path $Scratch 'sent'
  Write-Text $sent $text
  $answer = Invoke-Mirror "$Url/setup/tools?format=$format" $Token @('-H', 'Content-Type: application/octet-stream', '--data-binary', "@$sent")
  if ($answer.Status -eq 200) { Split-Lines $answer.Text } else { Add-Problem "${origin}: $($answer.Reason)" }
}

# Whether a link on a relative path may lead out of a folder. Only links that lead downwards are followed.
function Test-LeadsOut($folder, $relative, $links = 0) {
  $name, $rest = $relative -split '[/\\]+', 2
  $item = Get-Item -LiteralPath (Join-Path $folder $name) -Force -ErrorAction SilentlyContinue
  if (-not $item -or -not $rest) { return $false }
  if (-not $item.LinkType) { return Test-LeadsOut $item.FullName $rest $links }
  $target = "$($item.Target)"
  if ($links -gt 20 -or $target -match '^[/\\]|:|(^|[/\\])\.\.([/\\]|$)') { return $true }
  Test-LeadsOut $folder "$target/$rest" ($links + 1)
}

# Adds such lines to $Downloads. The first line for a program counts. Plugins below $boundary may not leave it through a link.
function Add-Downloads($origin, $lines, $pluginDirectory = '', $boundary = '') {
  foreach ($line in $lines) {
    $kind, $name, $rest = $line -split ' ', 3
    if ($kind -eq 'plugin-dir') { continue }
    $folder = if ($kind -eq 'plugin') { $pluginDirectory } else { Get-OwnPath bin }
    $destination = Join-Path $folder $name
    if (-not $Destinations.Add($destination)) { continue }
    if ($kind -eq 'note') { Write-Line "note: ${origin}: $rest"; continue }
    if ($kind -eq 'error') { Add-Problem "${origin}: $rest"; continue }
    $isBelow = $kind -eq 'plugin' -and $boundary -and $destination.StartsWith($boundary)
    if ($isBelow -and -not (Test-Exists $destination) -and (Test-LeadsOut $boundary $destination.Substring($boundary.Length))) {
      Add-Problem "${origin}: a link leads $destination out of the directory. To let the set-up write there, set TFLINT_PLUGIN_DIR to an absolute path."
      continue
    }
    $version, $address = $rest -split ' '
    $located = if ($kind -eq 'cli') { Find-Cli $name $version } else { Find-Tool $address $version }
    if (-not $located) { continue }
    $version, $digest, $path = $located -split ' '
    if ($OnWindows) { $destination += '.exe' }
    $Downloads.Add(@{ Kind = $kind; Version = $version; Digest = $digest; Path = $path; Destination = $destination })
  }
}

# Returns the version files of one directory, the one that takes precedence first. Lock files are read with their
# configuration. Leaves out the files of environments that MISE_ENV does not name.
function Get-VersionFiles($folder) {
  $environments = @("$env:MISE_ENV".Split(',') | Where-Object { $_ })
  [Array]::Reverse($environments)
  $paths = foreach ($pattern in $VersionFiles -notlike '*.lock') {
    if ($pattern.Contains('.*.')) { $environments | ForEach-Object { Join-Path $folder $pattern.Replace('*', $_) }; continue }
    if (-not $pattern.EndsWith('/*.toml')) { Join-Path $folder $pattern; continue }
    $inner = Join-Path $folder $pattern.Replace('/*.toml', '')
    if ([IO.Directory]::Exists($inner)) { [IO.Directory]::GetFiles($inner, '*.toml') | Sort-Object -Descending }
  }
  $paths | Where-Object { [IO.File]::Exists($_) } | ForEach-Object { [IO.Path]::GetFullPath($_) }
}

# Returns a line for each required_version of a module. $format is the name of the version file.
function Get-RequiredVersions($folder, $format) {
  $endings = @{ '.opentofu-version' = 'tf|tofu'; '.terraform-version' = 'tf'; '.tfswitchrc' = 'tf' }[$format]
  if (-not $endings) { return }
  foreach ($file in [IO.Directory]::GetFiles($folder) -cmatch "[/\\][^./\\][^/\\]*\.($endings)(\.json)?$") {
    [regex]::Matches((Read-Text $file), '(?m)^(?:[^#/\n]*[^\w#/\n])?required_version"?[ \t]*[=:][ \t]*("[^"\n]*")') |
      ForEach-Object { "`nrequired_version = $($_.Groups[1].Value)" }
  }
}

# Returns the path of the lock file that belongs to a configuration file of mise.
function Get-LockPath($file) {
  if ($file -cmatch '^(.*[/\\])conf\.d[/\\][^/\\]*$') { return "$($Matches[1])mise.lock" }
  $variant = [IO.Path]::GetFileNameWithoutExtension($file) -replace '^\.*[^.]*'
  Join-Path ([IO.Path]::GetDirectoryName($file)) "mise$variant.lock"
}

# Returns the tools of a configuration file of mise. As in mise, a locked version counts only while it matches.
function Get-LockedTools($file, $lock) {
  $locked = @(if ([IO.File]::Exists($lock)) { Get-MiseTools $lock })
  foreach ($line in Get-MiseTools $file) {
    $start = if ($line -clike '* latest') { $line -creplace 'latest$' } else { ($line -creplace ' prefix:', ' ') + '.' }
    @($locked | Where-Object { "$_.".StartsWith($start) }) + $line | Select-Object -First 1
  }
}

# Reads the version files of a directory and of those above it, up to the top of the repository. The nearest counts.
function Read-VersionFiles($project) {
  for ($folder = $project; $folder; $folder = [IO.Path]::GetDirectoryName($folder)) {
    foreach ($file in Get-VersionFiles $folder) {
      $ReadFiles.Add($file)
      $format = [IO.Path]::GetFileName($file)
      $text = Read-Text $file
      if ($format -like '*.toml') {
        if ($text -cmatch '(?m)^[^#\n]*[ \t.{,]tools[ \t]*[\].=]|^tools[ \t]*[.=]') {
          Write-Line "note: ${file}: only the table [tools] is read, so the tools of tasks are not installed. mise run installs them."
        }
        $lock = Get-LockPath $file
        $ReadFiles.Add($lock)
        $format, $text = '.tool-versions', (@(Get-LockedTools $file $lock) -join "`n")
      }
      $text = Get-Versions $text
      if ($text -cmatch '^\s*(latest-allowed|min-required)') { $text += -join @(Get-RequiredVersions $project $format) }
      Add-Downloads $file (Request-Tools $file $format $text)
    }
    if (Test-Exists (Join-Path $folder .git)) { return }
  }
}

function Get-AllFiles($folder) {
  [IO.Directory]::GetFiles($folder) | Sort-Object
  foreach ($item in Get-ChildItem -LiteralPath $folder -Directory -Force) {
    if ($Caches -cnotcontains $item.Name -and -not $item.LinkType) { Get-AllFiles $item.FullName }
  }
}

# Returns the paths that end with one of the patterns.
function Select-Files($paths, $patterns) {
  $sources = $patterns | ForEach-Object { [regex]::Escape($_).Replace('/', '[/\\]').Replace('\*', '[^/\\]*') }
  @($paths) -cmatch "[/\\]($($sources -join '|'))$"
}

# Returns the directory in which tflint looks for plugins when it runs in a folder; nothing when the set-up may not write there.
function Get-PluginDirectory($file, $named, $folder, $default) {
  if ($named -cmatch '^~/\.tflint\.d/plugins/?$') { return Join-Path $HOME '.tflint.d/plugins' }
  if ($named -match '^[/\\~]|:|(^|[/\\])\.\.([/\\]|$)' -and $named.TrimEnd('/') -cne $env:TFLINT_PLUGIN_DIR) {
    Add-Problem "${file}: plugin_dir leads out of the directory. To let the set-up write there, set TFLINT_PLUGIN_DIR to the same absolute path."
    return
  }
  $local = Join-Path $folder '.tflint.d/plugins' | Where-Object { Test-Exists $_ }
  $chosen = $named, $env:TFLINT_PLUGIN_DIR, $local, $default | Where-Object { $_ } | Select-Object -First 1
  [IO.Path]::GetFullPath([IO.Path]::Combine($folder, $chosen))
}

function Read-TflintFiles($files, $namedFile, $here) {
  # TFLINT_PLUGIN_DIR hides all other directories, so a job gets its own only where those have no plugins.
  $default = Join-Path $HOME '.tflint.d/plugins'
  $folders = @($HOME) + @($files | ForEach-Object { [IO.Path]::GetDirectoryName($_) })
  if ($Job -and -not ($folders | Where-Object { Test-Exists (Join-Path $_ '.tflint.d/plugins') })) { $default = Get-OwnPath tflint-plugins }
  foreach ($file in $files) {
    if (-not [IO.File]::Exists($file)) { throw "cannot read $file" }
    $format = if ($file -like '*.json') { '.tflint.json' } else { '.tflint.hcl' }
    $lines = @(Request-Tools $file $format (Read-WithoutSecrets $file))
    $plugins = $boundary = ''
    if ($lines -like 'plugin *') {
      $folder = if ($file -eq $namedFile) { $here } else { [IO.Path]::GetDirectoryName($file) }
      $folder = $folder -creplace '[/\\]\.(config|github[/\\]linters)$' # tflint runs above these, with --config
      $plugins = Get-PluginDirectory $file "$($lines -like 'plugin-dir *' -replace '^plugin-dir ')" $folder $default
      if (-not $plugins) { continue }
      # The user has chosen these places, and the checkout has chosen any other.
      $own = $default, (Join-Path $HOME '.tflint.d/plugins'), $env:TFLINT_PLUGIN_DIR
      if ($plugins -notin $own) { $boundary = Join-Path ([IO.Path]::GetFullPath($folder)) '' }
    }
    Add-Downloads $file $lines $plugins $boundary
  }
}

# Fills $Downloads. Changes nothing.
function Find-Downloads {
  $Destinations = New-Object 'Collections.Generic.HashSet[string]'
  $here = (Get-Location -PSProvider FileSystem).ProviderPath
  $folders = @(foreach ($wanted in $Install) {
    if ($wanted -notmatch '^([./\\]|[a-z]:[/\\])') { Add-Downloads "-Install $wanted" (Request-Tools "-Install $wanted" argument $wanted); continue }
    $folder = [IO.Path]::GetFullPath([IO.Path]::Combine($here, $wanted))
    if (-not [IO.Directory]::Exists($folder)) { throw "-Install ${wanted}: there is no such directory" }
    $folder
  })
  $ReadFiles = New-Object 'Collections.Generic.List[string]'
  foreach ($folder in $folders) { Read-VersionFiles $folder }
  $allFiles = @($folders | ForEach-Object { Get-AllFiles $_ })
  $unread = @(Select-Files $allFiles $VersionFiles | Where-Object { -not $ReadFiles.Contains($_) }) -join "`n    "
  if ($unread) { Write-Line "note: these files were not read, because they are for another directory or MISE_ENV:`n    $unread" }
  if ($folders -or $Destinations.Contains((Join-Path (Get-OwnPath bin) tflint))) {
    $named = if ($env:TFLINT_CONFIG_FILE) { [IO.Path]::Combine($here, $env:TFLINT_CONFIG_FILE) }
    $files = @($named | Where-Object { $_ }) + @(Select-Files $allFiles $TflintFiles)
    if (-not $folders -and -not $named) { $files = @(Join-Path $here .tflint.hcl | Where-Object { Test-Exists $_ }) }
    Read-TflintFiles $files $named $here
  }
  if ($Problems.Count) { throw 'nothing was changed, because not everything can be installed' }
  if (-not $Destinations.Count) { Write-Line 'warning: -Install has found no version file and no .tflint.hcl that names something to install' }
}
