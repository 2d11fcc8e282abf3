kind: OperatorConfiguration
grants:
  - {packages: [database], asApproved: true, attachments: Approved, takeOver: true}
