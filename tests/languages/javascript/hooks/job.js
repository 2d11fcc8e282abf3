throw new Error("a file that does not import the SDK must not run");
