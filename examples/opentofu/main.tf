# Publishes an etcd cluster's members in DNS. `quorate docs bootstrap/dns-as-code` explains how to use this module.
# A plan never edits a live token, but it creates a missing one. The state contains the keys and the token's URL.
terraform {
  required_providers {
    http = { source = "hashicorp/http", version = "~> 3.4" }
  }
}

variable "service" { type = string }      # such as https://discovery.example.com
variable "members" { type = map(string) } # peer URLs by name
variable "settings" { default = {} }      # other parameters of /new, such as client-scheme
variable "access_key" {                   # only if the service runs with --new-key
  sensitive = true
  default   = ""
}

# Create a key for each cluster with `openssl rand -hex 16`. If two clusters share a key, a run for one moves the other's members.
# Never compute it from a name, with md5() or uuidv5(), because a stranger could guess it and take over the token.
variable "key" { sensitive = true }

locals {
  service = trimsuffix(var.service, "/")
  # An empty value resets a setting that you have removed from your configuration.
  settings = merge({ client-scheme = "", client-port = "", client-host = "", srv-name = "", label = "" }, var.settings)
  form = join("&", concat(
    [for name, url in var.members : "member=${urlencode("${name}=${url}")}"],
    [for name, value in local.settings : "${name}=${urlencode(value)}"],
  ))
  # Only the token comes from the response, so that a hostile service cannot choose the address or add options for curl.
  url     = "${local.service}/${regex("[0-9a-f]{32}$", data.http.token.response_body)}"
  warning = lookup(data.http.token.response_headers, "X-Quorate-Warning", "")
}

# The provider always follows redirects, so the service can have this one request repeated at another address.
data "http" "token" {
  url          = "${local.service}/new"
  method       = "POST"
  request_body = local.form
  request_headers = merge(
    { Content-Type = "application/x-www-form-urlencoded", Idempotency-Key = var.key },
    var.access_key == "" ? {} : { Authorization = "Bearer ${var.access_key}" },
  )
  lifecycle {
    postcondition {
      condition     = self.status_code == 200
      error_message = self.response_body
    }
    postcondition {
      condition     = self.status_code != 200 || can(regex("/[0-9a-f]{32}$", self.response_body))
      error_message = "The service did not return a token's URL."
    }
    # The domain ends up in your command lines, and the owner key in curl's configuration.
    postcondition {
      condition = self.status_code != 200 || can([
        regex("^[0-9a-f]*$", lookup(self.response_headers, "X-Quorate-Owner-Key", "")),
        regex("^\\w[\\w.-]*$", self.response_headers["X-Quorate-Domain"]),
      ])
      error_message = "The service did not return a valid domain and owner key."
    }
  }
}

# The provider cannot send PUT. This runs at every apply, because the service may have been restored since the last one.
resource "terraform_data" "members" {
  input            = { members = var.members, settings = var.settings } # shows your changes in the plan
  triggers_replace = timestamp()

  provisioner "local-exec" {
    # curl reads the secrets from its input, because other users can see its arguments.
    command = "printf %s \"$REQUEST\" | curl -sS --fail-with-body --max-time 60 -X PUT --config -"
    environment = {
      REQUEST = <<-END
        url = "${local.url}/members"
        data = "${local.form}"
        oauth2-bearer = "${lookup(data.http.token.response_headers, "X-Quorate-Owner-Key", "")}"
      END
    }
  }
}

check "service_accepts_the_code" {
  assert {
    condition     = !can(regex("would reject this list", local.warning))
    error_message = local.warning
  }
}

output "domain" { value = data.http.token.response_headers["X-Quorate-Domain"] } # for --discovery-srv
output "url" {
  value     = local.url
  sensitive = true
}
