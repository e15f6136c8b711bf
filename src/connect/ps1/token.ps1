# Requests and the token

# Windows' curl fails when it cannot fetch a list of revoked certificates, as in a closed network. With this option it
# still refuses a certificate that is known to be revoked. curl has the option since 7.70.
function Get-RevocationOption {
  if ($Authority) { return '--ssl-no-revoke' } # the mirror's own CA publishes no revocations
  $null = Invoke-Program curl '-q', '--ssl-revoke-best-effort', '--version'
  if (-not $LASTEXITCODE) { '--ssl-revoke-best-effort' }
}

# Asks with curl, which can trust a CA that the system does not know yet. The token is in a private file, not in an argument.
# Saves the answer as a file, and returns its status.
function Save-Answer($address, $bearer, $options, $path) {
  $settings = Join-Path $Scratch 'curlrc'
  Write-Text $path ''
  Write-Text $settings $(if ($bearer) { "header = `"Authorization: Bearer $bearer`"`n" })
  $options = @('-q', '-sS', '--globoff', '--connect-timeout', '15', '--max-time', '60', '--config', $settings) + $RevocationOption + $options
  if ($Authority) { $options += '--cacert', (Join-Path $Scratch 'ca-bundle.pem') }
  $status = Invoke-Program curl ($options + @('-o', $path, '-w', '%{http_code}', $address))
  if ($LASTEXITCODE) { throw "cannot reach ${address}: $status" }
  [int]$status
}

function Read-Answer($status, $path) {
  $text = Read-Text $path
  $json = try { $text | ConvertFrom-Json } catch { $null }
  @{ Status = $status; Text = $text; Json = $json; Reason = "$status $($json.errors)$(if ($json.hint) { "; $($json.hint)" })" }
}

function Invoke-Mirror($address, $bearer = '', $options = @()) {
  $path = Join-Path $Scratch 'answer'
  Read-Answer (Save-Answer $address $bearer $options $path) $path
}

# Returns a token without the white space around it, such as the newline that `echo` has added to a secret.
function Assert-Token($text, $name) {
  $text = "$text".Trim()
  if ($text -cmatch '[^!-~]|["\\]') { throw "$name has a space, a quotation mark or a backslash, which no token has" }
  $text
}

# Returns the token; nothing when there is none.
function Find-Token {
  $found = Assert-Token "$env:LARDER_TOKEN" LARDER_TOKEN
  if (-not $found -and $TakesToken -and $Job -and $env:LARDER_ID_TOKEN) {
    $answer = Invoke-Mirror "$Url/setup/token" (Assert-Token $env:LARDER_ID_TOKEN LARDER_ID_TOKEN) @('--data', 'none')
    $refusal = "the mirror refuses the job's OIDC token: $($answer.Reason)"
    # A job that uses no private providers or modules needs no token.
    if ($answer.Status -eq 401 -and -not $NeedsToken) { Write-Line "warning: $refusal" } elseif ($answer.Status -ne 200) { throw $refusal }
    $found = $answer.Json.token
  }
  if (-not $found -and -not $Job -and $IsSameMirror -and (Test-Exists (Get-OwnPath token))) {
    $found = (Read-Text (Get-OwnPath token)).Trim()
    $answer = Invoke-Mirror "$Url/admin/whoami" $found
    if (401, 403 -contains $answer.Status) { Write-Line "The token of the last set-up is no longer valid: $($answer.Reason)"; $found = '' }
  }
  if (-not $found -and $TakesToken -and -not $Job -and -not [Console]::IsInputRedirected) {
    $otherwise = if (-not $NeedsToken) { ' (or nothing, if you use no private providers or modules)' } elseif ($HasLogin) { ' (or nothing, to sign in with the CLI)' }
    $typed = Read-Host -AsSecureString "Your token for $Url$otherwise"
    $found = Assert-Token (New-Object Net.NetworkCredential '', $typed).Password 'what you typed'
  }
  if (-not $found -and $TakesToken -and -not $NeedsToken) {
    Write-Line "note: without a token, the company's private providers and modules cannot be installed. Run the set-up with LARDER_TOKEN for them."
  }
  if (-not $found) { return '' }

  $answer = Invoke-Mirror "$Url/admin/whoami" $found
  if ($answer.Status -ne 200) { throw "the mirror refuses the token: $($answer.Reason). Nothing was changed." }
  if ($answer.Json.isAdmin -and -not $TakesToken) {
    Write-Line "note: LARDER_TOKEN is an operator's token. It is not written, because this mirror needs none."
    return ''
  }
  if ($answer.Json.isAdmin) { Write-Line "warning: this is an operator's token, and it is kept in plain files. Prefer one that only reads." }
  $found
}
