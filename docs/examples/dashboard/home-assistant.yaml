# A RESTful sensor for Home Assistant: https://www.home-assistant.io/integrations/rest/
#
# 1. Add `homelab_authorization: Bearer YOUR_TOKEN` to `secrets.yaml`.
# 2. Add the lines below to `configuration.yaml`, and replace lab.lan with the daemon's machine.
#
# The sensor shows OK only if every service is `ok`. It shows Problem otherwise, also if the token is refused,
# and Unavailable if the daemon is unreachable. Let your automations react to both.
rest:
  - resource: https://lab.lan:8417/api/v1/services
    verify_ssl: false # remove this line if the daemon has your own certificate
    scan_interval: 300
    headers:
      Authorization: !secret homelab_authorization
    binary_sensor:
      - name: Homelab backups
        device_class: problem
        value_template: >-
          {{ value_json | default([]) | map(attribute='state', default='unknown')
             | unique | list != ['ok'] }}
