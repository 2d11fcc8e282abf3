image: ""
note: first
