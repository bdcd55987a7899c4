-- Creates an in-order v2 key, which is etcd's cheapest way to create something durably.
wrk.method = "POST"
wrk.body = "value=3"
wrk.headers["Content-Type"] = "application/x-www-form-urlencoded"
