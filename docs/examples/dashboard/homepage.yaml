# A Custom API widget for Homepage: https://gethomepage.dev/widgets/services/customapi/
#
# 1. Set the environment variable `HOMEPAGE_VAR_HOMELAB_TOKEN` to the token.
# 2. Add the lines below to `services.yaml`, and replace lab.lan with the daemon's machine.
#
# The widget lists each service as `ok`, `pending`, `problem` or `unknown`, and those that need attention come first.
# If the daemon is unreachable or refuses the token, it shows an error instead of the list.
- Homelab:
    - Backups:
        href: https://lab.lan:8417
        widget:
          type: customapi
          url: https://lab.lan:8417/api/v1/services
          refreshInterval: 300000
          headers:
            Authorization: 'Bearer {{HOMEPAGE_VAR_HOMELAB_TOKEN}}'
          display: dynamic-list
          mappings:
            name: name
            label: state
