"""What any plugin needs on a host: commands, sudo, and the basic facts about files, processes and units."""
