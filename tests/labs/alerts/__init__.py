"""Whether what Palisade shows and reports agrees with what phones find."""
