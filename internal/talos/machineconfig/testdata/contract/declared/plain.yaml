# What has to be declared, and nothing else.
cluster:
  endpoint: https://192.0.2.10:6443
machine:
  address: 192.0.2.11
  install: {disk: /dev/sda}
