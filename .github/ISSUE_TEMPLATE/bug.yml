name: Bug report
description: A command fails or reports something that is not true.
labels: [bug]
body:
  - type: textarea
    id: problem
    attributes:
      label: What happened, and what did you expect?
    validations:
      required: true
  - type: textarea
    id: output
    attributes:
      label: Command and output
      description: Add `--debug` if you can. Secrets are hidden, but host names and addresses are not.
      render: console
    validations:
      required: true
  - type: input
    id: version
    attributes:
      label: homelab version
      description: The output of `homelab --version`.
    validations:
      required: true
  - type: input
    id: proxmox
    attributes:
      label: Proxmox VE version and number of nodes
      placeholder: 9.2, three nodes (or "simulator")
