apiVersion: v2
name: larder
description: A caching pull-through mirror for OpenTofu and Terraform
version: 0.6.0
appVersion: 0.6.0
