# Removes secrets from the files that are sent to the mirror. test/support/tool-secrets-table.ts has the cases.

# Returns the [tools] of a mise.toml as lines of .tool-versions. Nothing else leaves the machine: [env] may have secrets.
function Get-MiseTools($path) {
  $table = $name = $inTable = ''
  $text = (Read-Text $path) -replace '\r', "`n" -replace '(?sm)(?:^|[ \t])#[^\n]*|=[ \t]*("""|'''''').*?\1'
  foreach ($line in Split-Lines $text) {
    if (-not $name -and $line -match '^\s*\[+([^\]]*)') { $table = ($Matches[1] -replace '[\s"'']') + '.'; continue }
    if (-not $name -and ($line -replace '^(\s*"[^"[]*)\[[^\]"]*\]', '$1') -match '^([^=]*)=(.*)') {
      $written, $line = $Matches[1], $Matches[2]
      $isQuoted = $table -ceq 'tools.' -and $written -match '^\s*["'']'
      $key = $table + $written -replace '[\s"'']' -creplace '\.version$|\?.*'
      if ($key -cmatch '^tools\.[\w.:/@+-]+$' -and ($isQuoted -or $key -notmatch '\..*\.')) { $name = $key.Substring(6) }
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
  if ($file -notlike '*.json' -and (Read-Text $file) -match '^[^\n]*\r[^\r\n]') { return "`r " } # send only a CR, for which the mirror has an error message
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
