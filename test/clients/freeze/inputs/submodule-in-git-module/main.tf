module "net" {
  source  = "git::https://git.example.test/acme/super.git?ref=v1"
}
