#![cfg_attr(fuzzing, no_main)]

ringlog_fuzz::program!(log_directory);
