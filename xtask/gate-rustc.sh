#!/bin/sh
# Cargo calls the compiler through this script in the gate's build (xtask/src/build.rs).
#
# The unit tests of a crate compile all of its code a second time, and cargo has no setting for them alone. The tests of these crates
# compute little, so optimising them would take much longer than it saves.
case " $* " in
*" --crate-name ringlog_fuzz "*) ;;
*" --crate-name ringlog"* | *" --crate-name client "* | *" --crate-name config "* | *" --crate-name registry "* | \
    *" --crate-name schemas "* | *" --crate-name tiered "* | *" --crate-name coordinator "* | *" --crate-name engine "*)
    case " $* " in
    *" --test "*) exec "$@" -C opt-level=0 ;;
    esac
    ;;
esac
exec "$@"
