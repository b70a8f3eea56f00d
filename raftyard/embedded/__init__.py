"""`Yard`, the object through which programs run or control a cluster. It may use all other packages."""
