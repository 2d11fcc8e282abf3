module barbless/adapt

go 1.27
