name: Feature request
description: Suggest a command, flag or autopilot feature.
labels: [enhancement]
body:
  - type: textarea
    id: task
    attributes:
      label: What are you trying to do?
      description: Describe the task, and how you do it today.
    validations:
      required: true
  - type: textarea
    id: proposal
    attributes:
      label: Which command or configuration would you like to use?
