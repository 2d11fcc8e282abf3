build: 1
word: first
replicas: 1
