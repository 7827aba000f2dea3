# Workers that start each sandbox in a jail (docs/operate/security.md#jails). They have root privileges on the host.
#
#   npx baton generate compose --isolation jail
#   export COMPOSE_FILE=deploy/compose.yaml:deploy/compose.jails.yaml
#
# In an existing directory, set "isolation" to "jail" in the file of each worker, such as w1.json. With "auto", a worker whose jails do not work runs
# functions with the worker's own privileges.
#
# Jails would inherit no-new-privileges, and sudo, set-user-ID programs and file capabilities would fail in images. The workers share no YAML
# anchor, because some versions of Compose ignore !reset in an alias.
services:
  w1:
    user: root
    privileged: true
    security_opt: !reset []
  w2:
    user: root
    privileged: true
    security_opt: !reset []
