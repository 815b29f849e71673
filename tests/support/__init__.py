"""The helpers, fixtures, mocks and data that test modules and suites share."""
