package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/leaderlast/leaderlast/examples/internal/web"
	"github.com/leaderlast/leaderlast/upgrade/httpapi"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd"
)

const membersPath = "/api/v3/members"

// membersCommand returns the command "raftkvd members", which logs in like the upgrade commands.
func membersCommand() *cobra.Command {
	group := &cobra.Command{
		Use:   "members",
		Short: "List, add and remove the members of the cluster",
		Example: `  raftkvd members
  raftkvd members remove m3`,
		Args: cobra.NoArgs,
	}
	client := &membersClient{connect: upgradecmd.ServerFlags(commandConfig(), group)}
	group.RunE = func(cmd *cobra.Command, _ []string) error { return client.run(cmd, http.MethodGet, "") }

	add := &cobra.Command{
		Use:   "add ID",
		Short: "Add a member that the servers were told of with --member",
		Long: `Add a member that the servers were told of with --member. One with ,later behind
its URL joins by itself when it is started first; this is for one that was removed.`,
		Example: "  raftkvd members add m3",
		Args:    cobra.ExactArgs(1),
		RunE:    func(cmd *cobra.Command, args []string) error { return client.run(cmd, http.MethodPost, args[0]) },
	}

	remove := &cobra.Command{
		Use:   "remove ID",
		Short: "Remove a member that is permanently lost",
		Long: `Remove a member that is gone for good: the others no longer wait for it, and it no
longer counts for the quorum. One that still answers is removed only with --force.`,
		Example: "  raftkvd members remove m3",
		Args:    cobra.ExactArgs(1),
		RunE:    func(cmd *cobra.Command, args []string) error { return client.run(cmd, http.MethodDelete, args[0]) },
	}
	remove.Flags().BoolVar(&client.force, "force", false, "remove it although it answers")

	list := &cobra.Command{Use: "list", Short: "List the members", Args: cobra.NoArgs, RunE: group.RunE}

	group.AddCommand(add, remove, list)
	return group
}

// A membersClient carries out the commands below "raftkvd members".
type membersClient struct {
	connect func(context.Context, *cobra.Command) (httpapi.ClientConfig, error)
	force   bool // remove a member even if it responds
}

// run adds or removes the member id, as method says, unless id is empty. Then it lists the members.
func (c *membersClient) run(cmd *cobra.Command, method, id string) error {
	ctx := cmd.Context()
	config, err := c.connect(ctx, cmd)
	if err != nil {
		return err
	}
	view, config, err := queryMembers(ctx, config)
	if err != nil {
		return err
	}

	if method == http.MethodDelete && !c.force {
		if err := removable(view.Members, id); err != nil {
			return web.UsageError(err)
		}
	}
	if id == "" {
		return printMembers(cmd, view)
	}

	if err := web.Call(ctx, config, method, membersPath+"/"+url.PathEscape(id), nil); err != nil {
		return err
	}
	changed, _, err := queryMembers(ctx, config)
	if err != nil {
		return err
	}
	return printMembers(cmd, changed)
}

// removable returns an error if member id is unknown or still healthy, and so should not be removed.
func removable(members []clusterMember, id string) error {
	i := slices.IndexFunc(members, func(m clusterMember) bool { return m.ID == id })
	if i < 0 {
		var ids []string
		for _, m := range members {
			ids = append(ids, m.ID)
		}
		return fmt.Errorf("there is no member %q; the members are: %s", id, strings.Join(ids, " "))
	}

	if members[i].Healthy {
		return errors.New(id + " answers: stop it first, or remove it all the same with --force")
	}
	return nil
}

// printMembers prints the table of members, with advice about those that have no contact with the leader.
func printMembers(cmd *cobra.Command, view clusterView) error {
	out := cmd.OutOrStdout()

	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "MEMBER\tROLE\tSTATE\tPEERS\tAPI")
	var apart []string
	for _, m := range view.Members {
		var state string
		switch {
		case m.Healthy:
			state = "up"
		case slices.Contains(view.Apart, m.ID):
			state = "not in touch"
			apart = append(apart, m.ID)
		default:
			state = "no answer"
		}
		fmt.Fprintf(table, "%s\t%s\t%s\t%s\t%s\n", m.ID, m.Role, state, m.Peer, m.URL)
	}
	if err := table.Flush(); err != nil {
		return err
	}

	for _, id := range apart {
		fmt.Fprintf(out, "%s runs, and is not in touch with the others. After a restart that takes some seconds. "+
			"If it stays so, see its log.\n", id)
	}

	if view.isInTouch() {
		return nil
	}
	if !view.hasLeader() {
		_, err := fmt.Fprintln(out, "No member leads: nobody can write now.")
		return err
	}
	_, err := fmt.Fprintf(out, "%s is not in touch with the leader yet, and no other member says more. "+
		"Try again in a moment.\n", view.By)
	return err
}
