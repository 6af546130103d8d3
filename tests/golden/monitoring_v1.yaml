database: "monitoring"
every: 1000ms
