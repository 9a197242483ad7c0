"""What the model of the site says about losses and changes: "can lose", and the grade of a plan."""
