#![cfg_attr(fuzzing, no_main)]

ringlog_fuzz::program!(zookeeper_replies);
