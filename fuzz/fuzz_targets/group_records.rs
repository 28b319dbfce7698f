#![cfg_attr(fuzzing, no_main)]

ringlog_fuzz::program!(group_records);
