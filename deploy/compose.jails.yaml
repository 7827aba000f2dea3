# Workers that start each sandbox in a jail (docs/operate/isolation.md). They have root privileges on the host.
#
#   node dist/cluster/deployment/cli.js compose --isolation jail
#   docker compose -f deploy/compose.yaml -f deploy/compose.jails.yaml up -d
#
# In older configuration files, add "isolation": "jail". Without it, a worker whose jails do not work runs functions with the worker's own privileges.
services:
  w1: &jails
    user: root
    privileged: true
  w2: *jails
