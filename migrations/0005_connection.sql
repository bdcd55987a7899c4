-- A load balancer's name for the client connection that carried the registration. NULL if the request had none.
ALTER TABLE members ADD COLUMN connection TEXT;
