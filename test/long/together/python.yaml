from: debian-13
packages: [python3]
