"""Executes, resumes and rolls back plans."""
