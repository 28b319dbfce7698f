#!/bin/sh
# Cargo calls the compiler through this script in the gate's build (xtask/src/build.rs).
#
# The unit tests of a crate compile all of its code a second time, and cargo has no setting for test programs alone. Most of them compute
# little, so optimising them would take much longer than it saves. Those with seeds, properties or crash points keep their level.
case " $* " in
# The largest program compiles last. In one codegen unit it would leave the other cores idle for two minutes.
*" --crate-name metadata "*" --test "*) exec "$@" -C codegen-units=8 -C lto=off ;;
*" --crate-name simulation "* | *" --crate-name balancer "* | *" --crate-name ringlog_fuzz "* | \
    *" --crate-name batch "* | *" --crate-name bad_input "* | *" --crate-name journal "*) ;;
*" --test "*) exec "$@" -C opt-level=0 ;;
esac
exec "$@"
