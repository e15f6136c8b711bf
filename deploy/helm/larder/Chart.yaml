apiVersion: v2
name: larder
description: A caching pull-through mirror for OpenTofu and Terraform
version: 0.7.0
appVersion: 0.7.0
