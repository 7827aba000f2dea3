# Workers that start each sandbox in a jail (docs/operate/isolation.md). They have the rights of root on the host.
#
#   node dist/cluster/deployment/cli.js compose --isolation jail
#   docker compose -f deploy/compose.yaml -f deploy/compose.jails.yaml up -d
#
# In older files, add "isolation": "jail". Without it, a worker whose jails do not work runs functions with its own rights.
services:
  w1: &jails
    user: root
    privileged: true
  w2: *jails
