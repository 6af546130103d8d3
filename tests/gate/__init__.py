"""What check.sh runs. `stages` names sets of steps, `steps` creates those, and `runner` executes them."""
