# What a user can set.
type: object
@OPEN_SETTINGS@properties:
  greetingName:
    type: string
    description: Who is greeted.
    default: world
