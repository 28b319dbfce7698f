// The section Records.
