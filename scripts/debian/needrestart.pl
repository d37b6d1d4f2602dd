# Keeps needrestart(1) from restarting farm's services by itself. An upgrade of farm can have steps that must come before
# the new server starts, and every node waits while it restarts. needrestart still lists the services that are outdated.
our %nrconf;
$nrconf{override_rc}{qr/^farm[-.@]/} = 0;
