module "net" {
  source  = "git::https://git.example.test/acme/linked.git//net?ref=v1"
}
