"""What people read about plans, nodes, runbooks and the journal, as rows; screen and command line only draw them."""
