"""What all commands share: options, exit codes, signals and printing."""
