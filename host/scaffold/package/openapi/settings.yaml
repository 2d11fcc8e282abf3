# What a user can set.
type: object
@OPEN@properties:
  greetingName:
    type: string
    description: Who is greeted.
    default: world
