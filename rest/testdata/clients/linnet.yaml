admin: {address: "127.0.0.1:0"}
listeners: [{address: "127.0.0.1:0"}]
access: {password_file: users, user_database: true}
