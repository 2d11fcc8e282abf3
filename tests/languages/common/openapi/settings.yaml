type: object
properties:
  action: {type: string, default: values}
  url: {type: string, default: ""}
  method: {type: string, default: GET}
  text: {type: string, default: ""}
  token: {type: string, default: ""}
