# Installs programs and tflint's plugins

function Get-Platform {
  $system = if ($OnWindows) { 'windows' } elseif ($IsMacOS) { 'darwin' } else { 'linux' }
  $processor = if ($OnWindows) { $env:PROCESSOR_ARCHITECTURE } else { "$([Runtime.InteropServices.RuntimeInformation]::OSArchitecture)" }
  "${system}_$($processor.ToLowerInvariant() -replace '^x64$', 'amd64' -replace '^x86$', '386')"
}

function Get-Sha256($path) { (Get-FileHash -LiteralPath $path -Algorithm SHA256).Hash.ToLowerInvariant() }

# These two return VERSION SHA256 URL_PATH; nothing after a problem.
function Find-Cli($name, $version) {
  $archive = "${name}_${version}_$(Get-Platform).zip"
  $answer = Invoke-Mirror "$Url/$name/$version/${name}_${version}_SHA256SUMS" $Token
  if ($answer.Status -ne 200) { Add-Problem "cannot install $name ${version}: $($answer.Reason)"; return }
  if ($answer.Text -cmatch "(?m)^(\w{64})  $([regex]::Escape($archive))$") { return "$version $($Matches[1]) /$name/$version/$archive" }
  Add-Problem "cannot install $name ${version}: it has no release for $(Get-Platform)"
}

function Find-Tool($address, $version) {
  $answer = Invoke-Mirror "$Url/tools/$address/platforms/$(Get-Platform)/$version" $Token
  if ($answer.Status -eq 200) { $answer.Text.Trim() } else { Add-Problem "cannot install $address ${version}: $($answer.Reason)" }
}

# Returns the path of the program of a name that is in a download. A download that is no archive is the program itself.
function Expand-Program($download, $fileName, $name) {
  $folder = Join-Path $Scratch "unpacked-$([Guid]::NewGuid())"
  $null = [IO.Directory]::CreateDirectory($folder)
  if ($fileName -like '*.zip') {
    Add-Type -AssemblyName System.IO.Compression.FileSystem
    [IO.Compression.ZipFile]::ExtractToDirectory($download, $folder) # refuses paths that lead out of the folder
  } elseif ($fileName -match '\.(tar\.(gz|xz|bz2)|tgz)$') {
    $output = Invoke-Program tar '-xf', $download, '-C', $folder
    if ($LASTEXITCODE) { throw "cannot unpack ${fileName}: $output" }
  } else {
    return $download
  }
  $files = @(Get-ChildItem -LiteralPath $folder -Recurse -File | Where-Object { -not $_.LinkType })
  # Some publishers put the platform after the name, as in terragrunt_windows_amd64.exe or infracost-arm64.exe.
  $stem = [regex]::Escape(($name -replace '\.exe$'))
  $withPlatform = "^$stem([-_.]$((Get-Platform).Split('_')[0]))?[-_.](amd64|arm64|arm|386)(\.exe)?$"
  $found = @($files | Where-Object { $_.Name -ceq $name }) + @($files | Where-Object { $_.Name -cmatch $withPlatform }) | Select-Object -First 1
  if (-not $found) { throw "$fileName has no program with the name $name" }
  $found.FullName
}

# Makes a directory and those above it, so that -Undo removes them.
function Add-Directory($path) {
  if (Test-Exists $path) { return }
  Add-Directory ([IO.Path]::GetDirectoryName($path))
  Add-Change directory $path
  $null = [IO.Directory]::CreateDirectory($path)
}

# The mirror has compared each file with the publisher's checksums. This verifies the download from the mirror.
function Install-Download($download) {
  $destination = $download.Destination
  $name = [IO.Path]::GetFileName($destination)
  $what = "$name $($download.Version)"
  if ($download.Kind -eq 'plugin' -and (Test-Exists $destination)) { Write-Line "kept $what, which is installed already"; return } # as tflint --init does
  if ($DryRun) { Write-Line "would install $what as $destination"; return }
  $saved = Join-Path $Scratch 'download'
  $fileName = $download.Path.Split('/')[-1]
  # curl does not pass the token on when a redirect leads to another host, such as the mirror's bucket.
  $status = Save-Answer "$Url$($download.Path)" $Token @('-L', '--max-time', '900') $saved
  if ($status -ne 200) { throw "cannot install ${what}: $((Read-Answer $status $saved).Reason)" }
  if ((Get-Sha256 $saved) -cne $download.Digest) { throw "$fileName does not have the SHA-256 that the mirror names" }
  $program = Expand-Program $saved $fileName $name
  if (-not $OnWindows) { $null = Invoke-Program chmod '700', $program }

  $others = @(Get-Installed | Where-Object { $_.Substring(65) -cne $destination })
  Write-Own (Get-OwnPath installed) (($others + "$(Get-Sha256 $program) $destination") -join "`n")
  Add-Directory ([IO.Path]::GetDirectoryName($destination))
  Add-Change file $destination
  # A move from another file system is not atomic, and tflint would keep half a plugin.
  [IO.File]::Delete("$destination.new")
  [IO.File]::Move($program, "$destination.new")
  [IO.File]::Delete($destination)
  [IO.File]::Move("$destination.new", $destination)
  Write-Line "installed $what"
}

# Returns SHA256 PATH for each file that has been installed.
function Get-Installed { Split-Lines (Read-Text (Get-OwnPath installed)) }

function Test-Below($path, $name) { $path.StartsWith((Get-OwnPath $name) + [IO.Path]::DirectorySeparatorChar) }

# Whether a directory of the set-up has files from this run or from an earlier one.
function Test-Used($name) { (Test-Exists (Get-OwnPath $name)) -or ($Downloads | Where-Object { Test-Below $_.Destination $name }) }

function Test-Installed {
  foreach ($entry in Get-Installed) {
    $digest, $path = $entry -split ' ', 2
    $name = [IO.Path]::GetFileName($path)
    if (-not (Test-Exists $path) -or (Get-Sha256 $path) -cne $digest) {
      Add-Problem "$path is missing, or has changed since it was installed. Remove it, and run the set-up with -Install."
    } elseif ((Test-Below $path bin) -and (Find-Program $name) -ne $path) {
      Add-VariableProblem PATH "PATH does not lead $name to $path."
    } elseif ((Test-Below $path tflint-plugins) -and $env:TFLINT_PLUGIN_DIR -ne (Get-OwnPath tflint-plugins)) {
      Add-VariableProblem tflint "tflint does not find $name, because TFLINT_PLUGIN_DIR is not $(Get-OwnPath tflint-plugins)."
    }
  }
}
