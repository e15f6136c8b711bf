# What -Install asks for. The mirror reads the files and chooses the versions; POST /setup/tools describes its answer.

# Returns the [tools] of a mise.toml as lines of .tool-versions. Nothing else leaves the machine: [env] may have secrets.
function Get-MiseTools($path) {
  $table = $name = $inTable = ''
  $text = (Read-Text $path) -replace '\r', "`n" -replace '(?sm)(?:^|[ \t])#[^\n]*|=[ \t]*("""|'''''').*?\1'
  foreach ($line in Split-Lines $text) {
    if (-not $name -and $line -match '^\s*\[+([^\]]*)') { $table = ($Matches[1] -replace '[\s"'']') + '.'; continue }
    if (-not $name -and ($line -replace '^(\s*"[^"[]*)\[[^\]"]*\]', '$1') -match '^([^=]*)=(.*)') {
      $written, $line = $Matches[1], $Matches[2]
      $isQuoted = $table -ceq 'tools.' -and $written -match '^\s*["'']'
      $key = $table + $written -replace '[\s"'']' -creplace '\.version$'
      if ($key -cmatch '^tools\.[\w.:/-]+$' -and ($isQuoted -or $key -notmatch '\..*\.')) { $name = $key.Substring(6) }
    }
    if (-not $name -or $line -match '^[\s[]*$') { continue }
    if ($line -match '^[\s[]*\{') { $inTable = $true }
    if ($inTable) {
      if ($line -cmatch '^(?:.*[{,\s])?version\s*=(.*)') { $line = $Matches[1] } elseif ($line -match '\}[\],\s]*$') { $line = '"latest"' } else { continue }
    }
    "$name $(if ($line -match '"[^"]+"|\x27[^\x27]+\x27') { $Matches[0] -replace '[\s"'']' } else { '(empty-or-not-in-quotes)' })"
    $name = $inTable = ''
  }
}

# Returns a version file without comments, options, the user and query of URLs, templates, and what tools are built from.
function Get-Versions($text) {
  $text = $text -replace '#[^\r\n]*|\[[\w. -]+=[^\]\r\n]*\]?' -replace '\{[{%][^\r\n]*', '{{...}}'
  $text -replace '://(?:\S*@)?([^\s?]*)\S*', '://$1' -creplace '(\s(?:path|ref|branch|tag|rev):)\S*', '$1'
}

# Returns a configuration of tflint, which may have keys for a cloud, with placeholders for all words and strings but those
# that concern installing. Punctuation and line ends stay, so that a syntax error keeps its line.
function Read-WithoutSecrets($file) {
  $tokens = '(?:#|//).*|/\*[\s\S]*?(?:\*/|\z)|<<-?([\w-]+)(?=\n)[\s\S]*?(?:\n[ \t]*\1(?=[ \t]*(?:\n|\z))|\z)|' +
    '"(?:\$\{[^}\n]*\}|[^"\\\n]|\\.)*("?)|([^\s"#{}\[\](),=:?!<>&|+*/%]+)|[\s\S]'
  # A path has a line for each block type, label, argument and value that leads to a token.
  $allowed = '^\n(plugin(\n.*(\nsource(\n[^@\n]*)?|\n(version|enabled)(\n.*)?)?)?|' +
    'config(\nplugin_dir(\n.*)?)?|tflint(\nrequired_version(\n.*)?)?)\z'
  $path = ''
  $opened = New-Object Collections.Stack
  $opened.Push($path)
  $sent = foreach ($found in [regex]::Matches(((Read-Text $file) -replace '\r'), $tokens)) {
    $token, $marker, $closingQuote, $word = $found.Groups
    $token = $token.Value
    $lineEnds = $token -replace '[^\n]'
    if ($marker.Success) { "<<-EOT$lineEnds$(if ($token.EndsWith($marker.Value)) { 'EOT' })" }
    elseif ($token.StartsWith('/*')) { "/*$lineEnds$(if ($token.EndsWith('*/')) { '*/' })" }
    elseif ($token -match '^(#|//)') { continue }
    elseif ($closingQuote.Value -or $word.Success) {
      $path += "`n" + $token.Replace('"', '')
      if (($path -cmatch $allowed -and -not $token.Contains('${')) -or $token -cmatch '^(true|false|null|for|in|if)$') { $token }
      elseif ($closingQuote.Value) { '"(not sent)"' }
      elseif ($token -match '^[\d-]') { '0' }
      else { "x$($found.Index)" }
    } else {
      if ($token -in '{', '[') { $opened.Push($path) }
      if ($token -in '}', ']' -and $opened.Count -gt 1) { $null = $opened.Pop() }
      if ($token -in '}', ']', ',' -or ($token -eq "`n" -and $file -notlike '*.json')) { $path = $opened.Peek() }
      $token.Substring(0, 1) # of a string without an end, only the quote
    }
  }
  $sent -join ''
}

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

# Reads the version files of a directory and of those above it, up to the top of the repository. The nearest counts.
function Read-VersionFiles($folder) {
  for (; $folder; $folder = [IO.Path]::GetDirectoryName($folder)) {
    foreach ($format in $VersionFiles) {
      $file = Join-Path $folder $format
      if (-not [IO.File]::Exists($file)) { continue }
      $text = Read-Text $file
      if ($format -like '*.toml') { $format, $text = '.tool-versions', (@(Get-MiseTools $file) -join "`n") }
      Add-Downloads $file (Request-Tools $file $format (Get-Versions $text))
    }
    if (Test-Exists (Join-Path $folder .git)) { return }
  }
}

# Returns the configurations of tflint in a directory and below it.
function Find-TflintFiles($folder) {
  [IO.Directory]::GetFiles($folder, '.tflint*') -cmatch '\.(hcl|json)$'
  foreach ($item in Get-ChildItem -LiteralPath $folder -Directory) {
    if ($item.Name -notmatch '^\.|^node_modules$' -and -not $item.LinkType) { Find-TflintFiles $item.FullName }
  }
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
  foreach ($folder in $folders) { Read-VersionFiles $folder }
  if ($folders -or $Destinations.Contains((Join-Path (Get-OwnPath bin) tflint))) {
    $named = if ($env:TFLINT_CONFIG_FILE) { [IO.Path]::Combine($here, $env:TFLINT_CONFIG_FILE) }
    $files = @($named | Where-Object { $_ }) + @($folders | ForEach-Object { Find-TflintFiles $_ })
    if (-not $folders -and -not $named) { $files = @(Join-Path $here .tflint.hcl | Where-Object { Test-Exists $_ }) }
    Read-TflintFiles $files $named $here
  }
  if ($Problems.Count) { throw 'nothing was changed, because not everything can be installed' }
  if (-not $Destinations.Count) { Write-Line 'warning: -Install has found no version file and no .tflint.hcl that names something to install' }
}
