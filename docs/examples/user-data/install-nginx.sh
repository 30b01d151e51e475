#!/bin/sh
# Installs a web server in a new Debian container. Do not run it on your own machine:
#   homelab proxmox lxc create www debian-13 --user-data install-nginx.sh
set -eu

apt-get update
apt-get install -y nginx

echo "<h1>Hello from $(hostname)</h1>" >/var/www/html/index.html
systemctl enable --now nginx
