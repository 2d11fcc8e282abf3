word: first
disk: true
migrate: false
token: ""
