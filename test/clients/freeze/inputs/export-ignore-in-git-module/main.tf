module "net" {
  source  = "git::https://git.example.test/acme/ignored.git?ref=v1"
}
