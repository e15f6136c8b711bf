terraform {
  source = "git::https://git.example.test/acme/leaf.git//.?ref=v1"
}
