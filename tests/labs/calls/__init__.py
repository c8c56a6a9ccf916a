"""Real calls through real telephone systems judge the list of calls, traces, figures of audio, blame and toll fraud."""
