# Requests and the token

# Asks with curl, which can trust a CA that the system does not know yet. The token is in a private file, not in an argument.
function Invoke-Mirror($address, $bearer = '', $options = @()) {
  $settings = Join-Path $Scratch 'curlrc'
  $answer = Join-Path $Scratch 'answer'
  Write-Text $answer ''
  Write-Text $settings $(if ($bearer) { "header = `"Authorization: Bearer $bearer`"`n" })
  $options = @('-q', '-sS', '--globoff', '--connect-timeout', '15', '--max-time', '60', '--config', $settings) + $options
  if ($Authority) { $options += '--cacert', (Join-Path $Scratch 'ca-bundle.pem'), '--ssl-no-revoke' } # it publishes no revocations
  $status = Invoke-Program curl ($options + @('-o', $answer, '-w', '%{http_code}', $address))
  if ($LASTEXITCODE) { throw "cannot reach ${address}: $status" }
  $text = Read-Text $answer
  $json = try { $text | ConvertFrom-Json } catch { $null }
  @{ Status = [int]$status; Text = $text; Json = $json; Reason = "$status $($json.errors)" }
}

function Assert-Token($text, $name) {
  if ($text -cmatch '[^!-~]|["\\]') { throw "$name has a space, a quotation mark or a backslash, which no token has" }
  $text
}

# Returns the token; nothing when there is none.
function Find-Token {
  $found = Assert-Token "$env:LARDER_TOKEN" LARDER_TOKEN
  if (-not $found -and $NeedsToken -and $Job -and $env:LARDER_ID_TOKEN) {
    $answer = Invoke-Mirror "$Url/setup/token" (Assert-Token $env:LARDER_ID_TOKEN LARDER_ID_TOKEN) @('--data', 'none')
    if ($answer.Status -ne 200) { throw "the mirror refuses the job's OIDC token: $($answer.Reason)" }
    $found = $answer.Json.token
  }
  if (-not $found -and -not $Job -and $IsSameMirror -and (Test-Exists (Get-OwnPath token))) {
    $found = (Read-Text (Get-OwnPath token)).Trim()
    $answer = Invoke-Mirror "$Url/admin/whoami" $found
    if (401, 403 -contains $answer.Status) { Write-Line "The token of the last set-up is no longer valid: $($answer.Reason)"; $found = '' }
  }
  if (-not $found -and $NeedsToken -and -not $Job -and -not [Console]::IsInputRedirected) {
    $typed = Read-Host -AsSecureString "Your token for $Url$(if ($HasLogin) { ' (or nothing, to sign in with the CLI)' })"
    $found = Assert-Token (New-Object Net.NetworkCredential '', $typed).Password 'what you typed'
  }
  if (-not $found) { return '' }

  $answer = Invoke-Mirror "$Url/admin/whoami" $found
  if ($answer.Status -ne 200) { throw "the mirror refuses the token: $($answer.Reason). Nothing was changed." }
  if ($answer.Json.isAdmin -and -not $NeedsToken) {
    Write-Line "note: LARDER_TOKEN is an operator's token. It is not written, because this mirror needs none."
    return ''
  }
  if ($answer.Json.isAdmin) { Write-Line "warning: this is an operator's token, and it is kept in plain files. Prefer one that only reads." }
  $found
}
