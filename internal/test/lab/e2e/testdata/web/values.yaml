version: 1
args: [--old]
