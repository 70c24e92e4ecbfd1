"""Pages and API that answer "where is my job": the list of Ray objects, single objects, and pastes."""
