"""Virtual servers, from their creation to their removal."""
