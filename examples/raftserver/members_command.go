package main

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/leaderlast/leaderlast/examples/internal/web"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd"
)

const membersPath = "/api/v3/members"

// membersCommand returns the command "raftkvd members", which logs in like the upgrade commands.
func membersCommand() *cobra.Command {
	force := false
	group := &cobra.Command{
		Use:   "members",
		Short: "List, add and remove the members of the cluster",
		Example: `  raftkvd members
  raftkvd members remove m3`,
		Args: cobra.NoArgs,
	}
	reach := upgradecmd.ServerFlags(commandConfig(), group)
	// ask makes one change, if there is an id, and lists the members.
	ask := func(cmd *cobra.Command, method, id string) error {
		c, err := reach(cmd.Context(), cmd)
		if err != nil {
			return err
		}
		now, c, err := queryMembers(cmd.Context(), c)
		if err != nil {
			return err
		}
		if method == http.MethodDelete && !force {
			if err := removable(now.Members, id); err != nil {
				return web.UsageError(err)
			}
		}
		if id != "" {
			if err := web.Call(cmd.Context(), c, method, membersPath+"/"+url.PathEscape(id), nil); err != nil {
				return err
			}
			if now, _, err = queryMembers(cmd.Context(), c); err != nil {
				return err
			}
		}
		return printMembers(cmd, now)
	}
	group.RunE = func(cmd *cobra.Command, _ []string) error { return ask(cmd, http.MethodGet, "") }
	add := &cobra.Command{
		Use:   "add ID",
		Short: "Add a member that the servers were told of with --member",
		Long: `Add a member that the servers were told of with --member. One with ,later behind
its URL joins by itself when it is started first; this is for one that was removed.`,
		Example: "  raftkvd members add m3",
		Args:    cobra.ExactArgs(1),
		RunE:    func(cmd *cobra.Command, args []string) error { return ask(cmd, http.MethodPost, args[0]) },
	}
	remove := &cobra.Command{
		Use:   "remove ID",
		Short: "Remove a member that is permanently lost",
		Long: `Remove a member that is gone for good: the others no longer wait for it, and it no
longer counts for the quorum. One that still answers is removed only with --force.`,
		Example: "  raftkvd members remove m3",
		Args:    cobra.ExactArgs(1),
		RunE:    func(cmd *cobra.Command, args []string) error { return ask(cmd, http.MethodDelete, args[0]) },
	}
	remove.Flags().BoolVar(&force, "force", false, "remove it although it answers")
	group.AddCommand(add, remove, &cobra.Command{
		Use: "list", Short: "List the members", Args: cobra.NoArgs, RunE: group.RunE,
	})
	return group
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
func printMembers(cmd *cobra.Command, now clusterView) error {
	w := tabwriter.NewWriter(cmd.OutOrStdout(), 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "MEMBER\tROLE\tSTATE\tPEERS\tAPI")
	var late []string
	for _, m := range now.Members {
		state := "up"
		switch {
		case m.Healthy:
		case slices.Contains(now.Apart, m.ID):
			state = "not in touch"
			late = append(late, m.ID)
		default:
			state = "no answer"
		}
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\n", m.ID, m.Role, state, m.Peer, m.URL)
	}
	if err := w.Flush(); err != nil {
		return err
	}
	for _, id := range late {
		fmt.Fprintf(cmd.OutOrStdout(), "%s runs, and is not in touch with the others. After a restart that takes some seconds. "+
			"If it stays so, see its log.\n", id)
	}
	if now.isInTouch() {
		return nil
	}
	if !slices.ContainsFunc(now.Members, func(m clusterMember) bool { return m.Role == "leader" }) {
		_, err := fmt.Fprintln(cmd.OutOrStdout(), "No member leads: nobody can write now.")
		return err
	}
	_, err := fmt.Fprintf(cmd.OutOrStdout(), "%s is not in touch with the leader yet, and no other member says more. Try again in a moment.\n", now.By)
	return err
}
